# The key loses its leading column. A new sum is looked up in the candidate.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (host UInt32, page UInt32, hits UInt16)
        ENGINE = SummingMergeTree(hits) ORDER BY (host, page) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (host UInt32, page UInt32, hits UInt16)
        ENGINE = SummingMergeTree(hits) ORDER BY page;
      INSERT INTO target SELECT number % 97, number, 40000 FROM numbers(300000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      CREATE TABLE since ENGINE = Memory AS SELECT now64(6) AS at;
      INSERT INTO target VALUES (1, 5, 7);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT sum(hits) FROM target FINAL
      equal: |
        SELECT 300000 * 40000 + 7
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 50000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0 AND event_time_microseconds > (SELECT at FROM since)
      equal: |
        SELECT 1, 50000
