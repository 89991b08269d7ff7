# A definition that says nothing of deduplication leaves a plain table its window.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS non_replicated_deduplication_window = 50
  - rebuild: {definition: {sql: "CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY tuple()"}}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO target VALUES (1);
      INSERT INTO target VALUES (1);
  - rows: {of: SELECT count() FROM target, equal: SELECT 1}
