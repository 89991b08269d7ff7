# NaN is in no range. The scan still finds two different rows with that key.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (score Float64, status String)
        ENGINE = MergeTree ORDER BY score;
      CREATE TABLE target__pub_new (score Float64, status String)
        ENGINE = ReplacingMergeTree ORDER BY score;
      INSERT INTO target SELECT number, 'open' FROM numbers(300000);
      INSERT INTO target VALUES (nan, 'open'), (nan, 'paid');
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication]}
  - expect: {status: Failed, error: ["the same key and version"]}
