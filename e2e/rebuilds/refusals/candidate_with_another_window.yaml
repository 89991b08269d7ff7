# A candidate of the author's own turns deduplication on or off only if it states its windows.
# proves: Y-16
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY id;
      CREATE TABLE target__pub_plain (id UInt64) ENGINE = MergeTree ORDER BY id;
  - rebuild: {candidate: target__pub_new}
  - expect:
      status: Blocked
      error: ["SETTINGS replicated_deduplication_window = 0, replicated_deduplication_window_for_async_inserts = 0"]
      untouched: true
  - sql: ALTER TABLE target__pub_new MODIFY SETTING replicated_deduplication_window = 0, replicated_deduplication_window_for_async_inserts = 0
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO target VALUES (1);
      INSERT INTO target VALUES (1);
      ALTER TABLE target MODIFY SETTING replicated_deduplication_window = 50;
  - rows: {of: SELECT count() FROM target, equal: SELECT 2}
  - rebuild: {candidate: target__pub_plain}
  - expect: {status: Blocked, error: ["non_replicated_deduplication_window = 50", RepeatedInserts], untouched: true}
