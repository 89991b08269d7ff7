# A Replacing table gets DELETEs by a column outside its keys, while the new definition adds a flag and a column for its partition key.
# They stop before the switch, whose audit they would fail.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, trace UInt64, version UInt64) ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1', version) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, trace UInt64, version UInt64, gone UInt8 DEFAULT 0, bucket UInt64 MATERIALIZED intDiv(id, 10000))
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1', version) PARTITION BY intDiv(bucket, 2) ORDER BY id;
      INSERT INTO target SELECT number, number % 1000, 1 FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, maxBytesPerSecond: 200Ki, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        everyMilliseconds: 4000
        sql: DELETE FROM target WHERE trace = {n}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT id, trace, gone, bucket FROM target FINAL
      equal: SELECT number, number % 1000, 0, intDiv(number, 10000) FROM numbers(50000) WHERE number % 1000 >= {n}
  - sql: SYSTEM FLUSH LOGS
  # No row was copied twice.
  - rows:
      of: SELECT greatest(sum(written_rows), 50000) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: SELECT 50000
