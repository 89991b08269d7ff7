source: Replicas
database: Replicated
steps:
  - old: CREATE MATERIALIZED VIEW latest REFRESH EVERY 1 YEAR ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - run: import $db --dry-run
    refuses: [[latest, ClickHouse Keeper, --skip latest]]
