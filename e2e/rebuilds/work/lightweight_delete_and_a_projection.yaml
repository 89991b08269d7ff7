# A lightweight DELETE would drop the projection from the parts of the new table.
# proves: Y-3
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      ALTER TABLE target__pub_new MODIFY SETTING lightweight_mutation_projection_mode = 'drop';
      ALTER TABLE target__pub_new ADD PROJECTION by_id (SELECT * ORDER BY id);
      INSERT INTO target SELECT number, number % 97, repeat(hex(number), 40) FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target WHERE id % 2500 = 7;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM target;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, warnings: [rewrites whole parts, projection]}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM target
      equal: |
        SELECT * FROM wanted
  - rows:
      of: |
        SELECT DISTINCT projections FROM system.parts WHERE database = '{db}' AND table = 'target' AND active
      equal: |
        SELECT ['by_id']
