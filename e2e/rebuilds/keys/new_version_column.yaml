# A MergeTree becomes a ReplacingMergeTree, and a default fills its new version column.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, at DateTime, updated DateTime DEFAULT at)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1', updated) ORDER BY id;
      INSERT INTO target SELECT number, 1770000000 + number FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, 1770000000 + number FROM numbers(1000, 100)
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, toDateTime(1770000000 + number) AS at, at FROM numbers(1100)
