# The sample misses the one key that occurs twice. The comparison shows it, and the whole scan names the cause.
# proves: Y-11, Y-15
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = MergeTree ORDER BY at SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = ReplacingMergeTree(version) ORDER BY id;
      INSERT INTO target SELECT cityHash64(number), number, 1, 'open' FROM numbers(100000);
  - sql: |
      INSERT INTO target SELECT cityHash64(toUInt64(5)), 900000, 1, 'paid';
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["some rows have the same sorting key"]}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0 FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_differs%' AND read_rows > 0
      equal: |
        SELECT 1
  - rows:
      of: |
        SELECT count() FROM target
      equal: |
        SELECT 100001
