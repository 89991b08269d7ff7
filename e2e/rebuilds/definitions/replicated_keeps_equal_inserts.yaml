# A plain table gets a replicated engine, and stores equal inserts as before. It drops them once a definition states a window, and
# still does after a definition without one.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - settings: {insert_deduplicate: "1"}
  - sql: CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id
  - rebuild: {definition: {sql: "CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree ORDER BY id"}}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO target VALUES (1);
      INSERT INTO target VALUES (1);
  - rows: {of: "SELECT engine, total_rows FROM system.tables WHERE database = '{db}' AND name = 'target'", equal: "SELECT 'ReplicatedMergeTree', 2"}
  - rebuild: {definition: {sql: "CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree ORDER BY id"}}
  - expect: {status: Succeeded, has: [Unchanged]}
  - rebuild:
      definition: {sql: "CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree ORDER BY id SETTINGS replicated_deduplication_window = 50"}
  - expect: {status: Succeeded, warnings: [drops an insert that equals a recent one]}
  - rebuild: {definition: {sql: "CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree ORDER BY tuple()"}}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO target VALUES (2);
      INSERT INTO target VALUES (2);
  - rows: {of: "SELECT id, count() FROM target GROUP BY id", equal: "SELECT * FROM values((1, 2), (2, 1))"}
