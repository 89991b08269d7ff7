# A tombstone has been copied without a scan, and then the spec no longer accepts that.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, month UInt8, version UInt32, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY month ORDER BY (account, id);
      INSERT INTO target SELECT number, 1 + number % 97, 1, 1, 0 FROM numbers(200000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, UncheckedKeys], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (150000, 0, 2, 2, 1);
      -- This holds back the switch. A pass copies no rows in the first two seconds after the comparison.
      ALTER TABLE target__pub_new MODIFY COMMENT 'orders';
      SELECT sleep(2);
  - change: {cutover: Automatic}
  - expect: {status: Blocked, error: [the comment has changed]}
  - rows:
      of: |
        SELECT sum(gone) FROM target__pub_new
      equal: |
        SELECT 1
  - change: {accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["differ in account"]}
