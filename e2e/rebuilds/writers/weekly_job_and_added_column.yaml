# A job gave values by position a week ago, and a column is added at the end. Its next insert would fail.
# proves: Y-9
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE target (n UInt8, net UInt32, tax UInt32) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, net UInt32, tax UInt32, more UInt8) ENGINE = MergeTree ORDER BY n;
      INSERT INTO target VALUES (1, 100, 19);
      SYSTEM FLUSH LOGS;
      INSERT INTO system.query_log (event_date, event_time, event_time_microseconds, is_initial_query, query_kind, user, query, Settings)
        SELECT now() - INTERVAL 7 DAY AS logged, logged, logged, 1, 'Insert', 'nightly', 'INSERT INTO {db}.target VALUES', map('max_threads', '1');
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["nightly into", "by position", ChangedColumns], untouched: true}
