# The source of a view keeps its history of inserts. The target's counts only for a client that deduplicates in views.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY tuple();
      CREATE TABLE target__pub_next (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/next', 'r') ORDER BY id;
      CREATE TABLE raw (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/raw', 'r') ORDER BY id;
      CREATE MATERIALIZED VIEW feed TO target AS SELECT id FROM raw;
      INSERT INTO raw SETTINGS insert_deduplication_token = 'a', deduplicate_blocks_in_dependent_materialized_views = 0 VALUES (1);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SETTINGS insert_deduplication_token = 'b', deduplicate_blocks_in_dependent_materialized_views = 1 VALUES (2)
  - rebuild: {candidate: target__pub_next}
  - expect: {status: Blocked, error: [".raw: it sets", RepeatedInserts], untouched: true}
