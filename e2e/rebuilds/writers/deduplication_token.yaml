# A client sends a token, although it has not repeated an insert yet.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY tuple();
      INSERT INTO target SETTINGS insert_deduplication_token = 'batch 1' VALUES (1);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [insert_deduplication_token, RepeatedInserts], lacks: [batch 1], untouched: true}
