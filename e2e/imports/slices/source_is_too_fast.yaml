# The writer adds 20 MB a second, which a round has to read twice.
steps:
  - old: |
      CREATE TABLE events (id UInt64, text String) ENGINE = MergeTree ORDER BY tuple();
      INSERT INTO events SELECT number, repeat('x', 10000) FROM numbers(2000)
  - old: |
      INSERT INTO events SELECT number, repeat('x', 10000) FROM system.numbers
      SETTINGS max_block_size = 500, min_insert_block_size_rows = 500, max_execution_speed = 2000, timeout_before_checking_execution_speed = 0,
        max_execution_time = 55, timeout_overflow_mode = 'break'
    background: true
  - run: import $db.events --max-bytes-per-second 40Mi --max-threads 1 --finish --stop-writers $ask --wait 2s
    errors: [[changes as fast as it is copied, Nothing was published, --wait]]
  - old: |
      SYSTEM FLUSH LOGS;
      SELECT DISTINCT Settings['max_threads'], Settings['max_execution_speed_bytes'] FROM system.query_log
      WHERE user = '$reader' AND position(query, '_partition_id') > 0
    gives: 1 41943040
