# The DELETE is repeated, and hides an earlier lightweight UPDATE. The comparison finds that.
# proves: Y-3, Y-15
notOn: "24.8"
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account)
        SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT cityHash64(number), number % 97, number FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      UPDATE target SET status = 0 WHERE account = 3 SETTINGS allow_experimental_lightweight_update = 1;
      ALTER TABLE target DELETE WHERE account = 4;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
