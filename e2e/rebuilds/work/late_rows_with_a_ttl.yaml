# The TTL could remove the newest row of a key, so parts are copied whole. Only the small one is copied again.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account) TTL at + INTERVAL 90 DAY
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) TTL at + INTERVAL 90 DAY;
      INSERT INTO target SELECT cityHash64(number), 0, now() FROM numbers(100000);
      INSERT INTO target SELECT 1, 0, now();
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, 0, now() + 5 FROM numbers(7);
      OPTIMIZE TABLE target;
  - rows:
      of: |
        SELECT uniqExact(_part) FROM target
      equal: |
        SELECT 2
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
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 100008) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 100008
