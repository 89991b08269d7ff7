# Each server has sent a progress header, and with it HTTP 200, when its read of the partition fails.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events SELECT number FROM numbers(400000)
  - run: import $db
  - old: |
      INSERT INTO events VALUES (400000);
      OPTIMIZE TABLE events FINAL;
      ALTER USER $reader SETTINGS readonly = 2, send_progress_in_http_headers = 1, http_headers_progress_interval_ms = 1, interactive_delay = 1000,
        max_threads = 1, max_execution_speed = 2000000, timeout_before_checking_execution_speed = 0, max_bytes_to_read = 3000000
  - new_each: |
      ALTER USER $author SETTINGS send_progress_in_http_headers = 1, http_headers_progress_interval_ms = 1, interactive_delay = 1000,
        max_threads = 1, max_execution_speed = 2000000, timeout_before_checking_execution_speed = 0, max_bytes_to_read = 3000000
  - run: import $db --finish --yes
    exit: [1, 3]
    errors: [[events, TOO_MANY_BYTES]]
  - new_each: SELECT count() FROM system.parts WHERE database = '$db' AND table = 'events'
    gives: 0
  - old: ALTER USER $reader SETTINGS readonly = 2, send_progress_in_http_headers = 1
  - new_each: ALTER USER $author SETTINGS send_progress_in_http_headers = 1
  - run: import $db --finish --yes
  - new_each: SELECT count() FROM events
    gives: 400001
