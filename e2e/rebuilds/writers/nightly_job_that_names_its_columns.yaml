# A job named its columns last night, and did not wait for its insert. The new column does not harm it, and only the inserts of
# the last hour count for the pause.
# proves: Y-9
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE target (n UInt8, net UInt32, tax UInt32) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, net UInt32, tax UInt32, more UInt8) ENGINE = MergeTree ORDER BY n;
      INSERT INTO target VALUES (1, 100, 19);
      SYSTEM FLUSH LOGS;
      INSERT INTO system.query_log (event_date, event_time, event_time_microseconds, is_initial_query, query_kind, user, query, Settings)
        SELECT now() - INTERVAL 12 HOUR AS logged, logged, logged, 1, 'Insert', 'nightly', 'INSERT INTO {db}.target (n, net, tax) VALUES', map('async_insert', '1', 'wait_for_async_insert', '0');
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded, lacks: [nightly]}
