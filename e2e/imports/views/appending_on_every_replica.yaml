# The application has created its view on both new replicas, but the source runs it once.
source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE history $on (n UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW nightly REFRESH EVERY 1 YEAR APPEND TO history EMPTY AS SELECT 1::UInt64 AS n;
      SYSTEM STOP VIEWS
  - new: |
      CREATE TABLE history $on (n UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW nightly $on REFRESH EVERY 1 YEAR APPEND TO history EMPTY AS SELECT 1::UInt64 AS n
  - run: import $db --dry-run
    refuses: [[nightly exists on 2 new server(s), Drop it on the new cluster]]
  - new: DROP VIEW nightly $on
  - run: import $db --finish --yes
  - new: SELECT count() FROM clusterAllReplicas(main, system.tables) WHERE database = '$db' AND name = 'nightly'
    gives: 1
