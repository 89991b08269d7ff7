# A DELETE with IN PARTITION is repeated only on the rows that came from that partition.
# proves: Y-3
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, month UInt8)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, month UInt8)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (month, id);
      INSERT INTO target SELECT number % 500, intDiv(number, 500) FROM numbers(1500);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target IN PARTITION 1 WHERE id < 10;
      ALTER TABLE target DELETE IN PARTITION 2 WHERE id = 77;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM target;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM target
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 1500) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 1500
