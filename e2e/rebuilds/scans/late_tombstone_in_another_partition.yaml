# The lookup of a tombstone finds its row in another partition.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY (account, id);
      INSERT INTO target SELECT number, 1 + number % 97, 1, 1, 0 FROM numbers(200000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (150000, 0, 2, 2, 1);
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["differ in account"]}
