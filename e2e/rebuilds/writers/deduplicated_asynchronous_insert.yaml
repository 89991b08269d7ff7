# The query log does not show whether an asynchronous insert was a repeat, so the setting counts.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY tuple();
      INSERT INTO target SETTINGS async_insert = 1, async_insert_deduplicate = 1 VALUES (1);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [async_insert_deduplicate, RepeatedInserts], untouched: true}
