# The last value wins, also after two merges of late rows, and a DELETE between them.
# proves: Y-3
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (page UInt64, site UInt8, title SimpleAggregateFunction(anyLast, String))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target', 'r1') ORDER BY (page, site) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (page UInt64, site UInt8, title SimpleAggregateFunction(anyLast, String))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (site, page);
      INSERT INTO target SELECT number, 0, hex(cityHash64(number)) FROM numbers(50000);
      INSERT INTO target SELECT number, 0, 'second' FROM numbers(4);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, 0, 'third' FROM numbers(2, 4);
      OPTIMIZE TABLE target;
      DELETE FROM target WHERE page IN (3, 1000);
  - rows:
      of: |
        SELECT uniqExact(_part) FROM target
      equal: |
        SELECT 2
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, 0, 'fourth' FROM numbers(3, 2);
      OPTIMIZE TABLE target;
  - rows:
      of: |
        SELECT uniqExact(_part) FROM target
      equal: |
        SELECT 2
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 50020) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 50020
