# A new row has expired, and takes a copied row with it in a merge. The new table must lose that row too.
# proves: Y-3, Y-15
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account) TTL at + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, at DateTime)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id) TTL at + INTERVAL 90 DAY;
      INSERT INTO target SELECT number, 0, now() FROM numbers(10000, 20000);
      INSERT INTO target SELECT number, 0, now() FROM numbers(10000);
      ALTER TABLE target MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = 1;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      -- The largest part must stay as it is, because its merge is a reason of its own to compare again.
      -- A TTL merge must not drop the new part before OPTIMIZE has joined it with the copied row.
      ALTER TABLE target MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = 60000, max_replicated_merges_with_ttl_in_queue = 0;
      INSERT INTO target SELECT 7, 0, now() - INTERVAL 100 DAY;
      OPTIMIZE TABLE target;
      ALTER TABLE target MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = 1;
      ALTER TABLE target RESET SETTING max_replicated_merges_with_ttl_in_queue;
  - rows:
      of: |
        SELECT uniqExact(_part), countIf(id = 7) FROM target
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
