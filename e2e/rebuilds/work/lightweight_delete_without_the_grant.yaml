# With the grants of 0.1.4, a lightweight DELETE is repeated as an ALTER DELETE.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      INSERT INTO target SELECT number, number % 97, repeat(hex(number), 40) FROM numbers(50000);
      REVOKE ALTER UPDATE ON {db}.* FROM {db}_rebuilder;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target WHERE id % 2500 = 7;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM target;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, warnings: [rewrites whole parts, ALTER UPDATE]}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM target
      equal: |
        SELECT * FROM wanted
  - rows:
      of: |
        SELECT extract(command, 'UPDATE _row_exists|DELETE') FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: |
        SELECT 'DELETE'
