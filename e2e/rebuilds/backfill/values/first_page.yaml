# Merges have kept the page of each visitor's first insert, and the source is sorted by page.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (visitor UInt64, page String) ENGINE = MergeTree ORDER BY page;
      CREATE TABLE target (visitor UInt64, page String, views UInt64) ENGINE = SummingMergeTree ORDER BY visitor;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT visitor, page, 1 AS views FROM raw;
      INSERT INTO raw VALUES (1, '/welcome');
      INSERT INTO raw VALUES (1, '/basket');
      OPTIMIZE TABLE raw FINAL;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["would change (1 key)", "add RecomputedValues"]}
  - rows: {of: SELECT page FROM target FINAL, equal: SELECT '/welcome'}
