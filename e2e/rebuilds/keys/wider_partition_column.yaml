# The column of the partition key gets a wider type, in a table with 90 partitions.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (item UInt64, day Date, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1', hits) PARTITION BY day ORDER BY item;
      CREATE TABLE target__pub_new (item UInt64, day Date32, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1', hits) PARTITION BY day ORDER BY item;
      INSERT INTO target SELECT number % 100, toDate('2026-01-01') + intDiv(number, 100), 1 FROM numbers(9000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number % 100, toDate('2026-01-01') + intDiv(number, 100), 1 FROM numbers(9000)
