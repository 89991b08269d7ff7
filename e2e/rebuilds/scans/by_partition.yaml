# Each query of the scan takes whole partitions, so the table is read once. The last partition has a key twice.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, month UInt8, status UInt8) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, month UInt8, status UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY month ORDER BY id;
      INSERT INTO target SELECT number % 100000, intDiv(number, 100000), 0 FROM numbers(400000);
      INSERT INTO target VALUES (5, 3, 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual}
  - expect: {status: Failed, error: [the same key and version]}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count(), sum(read_rows) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0
      equal: |
        SELECT 4, 400001
