# The source has lost rows, and the table that has taken its place shows no trace of that.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, site UInt32) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (site UInt32, mean AggregateFunction(avg, UInt64)) ENGINE = AggregatingMergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT site, avgState(id) AS mean FROM raw GROUP BY site;
      INSERT INTO raw SELECT number, 1 FROM numbers(100);
      CREATE TABLE migrated AS raw;
      INSERT INTO migrated SELECT * FROM raw WHERE id >= 50;
      EXCHANGE TABLES raw AND migrated;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["stored values would change (1 key)", add RecomputedValues]}
  - rows: {of: SELECT avgMerge(mean) FROM target, equal: SELECT 49.5}
