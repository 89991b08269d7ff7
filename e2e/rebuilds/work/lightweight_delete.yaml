# A lightweight DELETE is repeated as one, and the comparison then reads only the masked rows. The tables have 20 MB.
# proves: Y-3, Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, body String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) SETTINGS min_bytes_for_wide_part = 0, index_granularity = 128;
      INSERT INTO target SELECT number, number % 97, repeat(hex(number), 40) FROM numbers(50000);
      DELETE FROM target WHERE id % 2500 = 7;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target WHERE id % 2500 = 8;
      CREATE TABLE clock ENGINE = Memory AS SELECT now64(6) AS at;
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM target;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM target
      equal: |
        SELECT * FROM wanted
  - rows:
      of: |
        SELECT extract(command, 'UPDATE _row_exists|DELETE') FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: |
        SELECT 'UPDATE _row_exists'
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(read_bytes), 6000000) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND event_time_microseconds > (SELECT at FROM clock)
      equal: |
        SELECT 6000000
  - rows:
      of: |
        SELECT count() FROM system.query_log WHERE user = '{db}_operator' AND has(tables, '{db}.target__pub_new') AND read_rows >= 40000
      equal: |
        SELECT 0
