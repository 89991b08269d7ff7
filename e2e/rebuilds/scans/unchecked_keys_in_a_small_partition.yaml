# UncheckedKeys accepts no fault that is found. A small partition is compared again, which shows a moved update.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt8, month UInt8, version UInt32)
        ENGINE = ReplacingMergeTree(version) PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplacingMergeTree(version) PARTITION BY month ORDER BY (account, id);
      INSERT INTO target SELECT number, 1, number < 10, 1 FROM numbers(300000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, UncheckedKeys], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (7, 2, 1, 2);
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: [differ in account]}
