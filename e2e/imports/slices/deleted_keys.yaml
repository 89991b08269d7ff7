# The last slice of each table marks the key 1 as deleted. A merge of that slice alone must not bring the key back.
source: Replicas
steps:
  - old: |
      CREATE TABLE expiring (id UInt64, version UInt8, deleted UInt8, at DateTime) ENGINE = ReplacingMergeTree(version) ORDER BY id
        TTL at WHERE deleted = 1;
      CREATE TABLE cleaned (id UInt64, version UInt8, deleted UInt8) ENGINE = ReplacingMergeTree(version, deleted) ORDER BY id
        SETTINGS allow_experimental_replacing_merge_with_cleanup = 1, enable_replacing_merge_with_cleanup_for_min_age_to_force_merge = 1,
          min_age_to_force_merge_seconds = 1, min_age_to_force_merge_on_partition_only = 1;
      SYSTEM STOP MERGES expiring;
      SYSTEM STOP MERGES cleaned;
      INSERT INTO expiring SELECT number, 1, 0, now() FROM numbers(1000);
      INSERT INTO expiring VALUES (1, 2, 1, now() + 1800);
      INSERT INTO cleaned SELECT number, 1, 0 FROM numbers(1000);
      INSERT INTO cleaned VALUES (1, 2, 1)
  - run: import $db --slice-bytes 100 --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - new_each: SELECT position(engine_full, 'allow_experimental_replacing_merge_with_cleanup = 0') > 0 FROM system.tables
              WHERE database = '$db' AND name = 'cleaned__pub__import_1_1'
            gives: 1
          - new: OPTIMIZE TABLE cleaned__pub__import_1_1 FINAL
    says: [a whole partition of expiring is read, Comparing a whole partition]
    never: [partition of cleaned]
  - new_each: SELECT (SELECT count() FROM cleaned FINAL WHERE id = 1), (SELECT deleted FROM expiring FINAL WHERE id = 1)
    gives: 0 1
