# A merge hides that a copied part was dropped. No query log shows it and the spec stays the same, so only the age of
# the comparison is a reason to repeat it.
# proves: Y-8, Y-15
smallThresholds: true
steps:
  # Each version then gives an inserted part the same name.
  - settings: {optimize_on_insert: "0"}
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT cityHash64(number), number % 97, number FROM numbers(50000);
      INSERT INTO target VALUES (1, 0, 1);
      INSERT INTO target VALUES (2, 0, 1);
      INSERT INTO target VALUES (3, 0, 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, LostInserts]}
  - expect:
      status: Blocked
      error: [the comment has changed]
      meanwhile: {afterChunk: 1, sql: "ALTER TABLE target MODIFY COMMENT 'orders'"}
  - sql: |
      ALTER TABLE target DROP PART 'all_2_2_0' SETTINGS log_queries = 0;
      ALTER TABLE target MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = 100000;
      OPTIMIZE TABLE target;
      ALTER TABLE target MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = 1;
  - rows:
      of: |
        SELECT uniqExact(_part), countIf(id = 2) FROM target
      equal: |
        SELECT 2, 0
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL);
      -- This is the long wait. With small thresholds, a result holds only for as long as its queries have taken.
      SELECT sleep(3);
      ALTER TABLE target MODIFY COMMENT '';
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
