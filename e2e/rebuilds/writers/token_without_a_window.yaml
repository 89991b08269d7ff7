# The target ignores tokens, so the switch changes nothing for this client.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = MergeTree ORDER BY tuple();
      INSERT INTO target SETTINGS insert_deduplication_token = 'batch 1' VALUES (1);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
