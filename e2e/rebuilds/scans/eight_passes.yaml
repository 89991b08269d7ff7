# Nothing divides this table, and it has rows for ten shares of keys. The scan reads it eight times at most.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, month UInt8) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY month;
      CREATE TABLE target__pub_new (id UInt64, month UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number % 1250000, number = 0 FROM numbers(1250001);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual}
  - expect: {status: Failed, error: [the same key and version]}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT DISTINCT extract(query, '% ([0-9]+) = ') FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0
      equal: |
        SELECT '8'
