# New versions merge into the copied part. A query without FINAL must see no row of the new table twice.
# proves: Y-3
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account) TTL at + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) TTL at + INTERVAL 90 DAY;
      INSERT INTO target SELECT number, 0, now() FROM numbers(10000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, 0, now() + 5 FROM numbers(7);
      OPTIMIZE TABLE target FINAL;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL);
  - expect: {status: CaughtUp}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - rows:
      of: |
        SELECT count() - uniqExact(id) FROM target
      equal: |
        SELECT 0
