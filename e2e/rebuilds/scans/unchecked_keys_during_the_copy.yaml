# UncheckedKeys does not cover the rows that arrive during the main copy.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 'open' FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, UncheckedKeys], maxChunkRows: 400}
  - expect:
      status: Failed
      error: [differ in account]
      meanwhile: {afterChunk: 1, sql: "INSERT INTO target VALUES (7, 8, 'paid')"}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_differs%' AND read_rows > 0
      equal: |
        SELECT 0
