# No comparison shows that a tombstone in another partition would miss its row, so this scan takes no sample.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY (account, id);
      INSERT INTO target SELECT number, 1 + number % 97, 1, 1, 0 FROM numbers(200000);
  - sql: |
      INSERT INTO target VALUES (150000, 0, 2, 2, 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["differ in account"]}
