# The deleted row was never copied, so the DELETE finds nothing in the new table, which still has the earlier row.
# proves: Y-3, Y-15
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT cityHash64(number), number % 97, number FROM numbers(50000);
      INSERT INTO target VALUES (1, 0, 100001), (2, 0, 100002);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (1, 0, 100003);
      OPTIMIZE TABLE target;
      DELETE FROM target WHERE status = 100003;
  - rows:
      of: |
        SELECT uniqExact(_part), countIf(id = 1) FROM target
      equal: |
        SELECT 2, 0
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
