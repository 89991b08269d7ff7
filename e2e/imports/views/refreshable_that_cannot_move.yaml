source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on ENGINE = $RMergeTree ORDER BY id AS SELECT 1 AS id LIMIT 0;
      INSERT INTO events VALUES (1);
      CREATE TABLE stale ENGINE = MergeTree ORDER BY id AS SELECT 7 AS id;
      CREATE MATERIALIZED VIEW failing REFRESH EVERY 1 YEAR TO stale AS SELECT throwIf(id = 1) AS id FROM events;
      CREATE MATERIALIZED VIEW growing REFRESH EVERY 1 YEAR APPEND ENGINE = MergeTree ORDER BY id EMPTY AS SELECT id FROM events;
      CREATE TABLE summary (id UInt8) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW summarize REFRESH EVERY 1 YEAR TO summary AS SELECT id FROM events
  - old: SELECT count() FROM system.view_refreshes WHERE database = '$db' AND exception != ''
    eventually: 1
  - new: CREATE TABLE summary $on (id UInt8) ENGINE = $RMergeTree ORDER BY id
  - run: import $db --dry-run
    refuses: [[failing, last refresh, --skip failing], [growing, inner table, TO], [summary, ReplicatedMergeTree, Drop it]]
  - new: DROP TABLE summary $on SYNC
  - old: SYSTEM STOP VIEWS
  - run: import $db --finish --yes --skip failing --skip growing
    tables: {stale: {state: Published, rows: 1}}
    diff: true
