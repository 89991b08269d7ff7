# A second view adds up the table, and would not see its history.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target AS raw;
      CREATE TABLE target__pub_new AS raw;
      CREATE TABLE total (hits UInt64) ENGINE = MergeTree ORDER BY tuple();
      INSERT INTO raw SELECT number FROM numbers(10);
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id FROM raw;
      CREATE MATERIALIZED VIEW to_total TO total AS SELECT count() AS hits FROM target;
      INSERT INTO raw SELECT number FROM numbers(10, 10);
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [".total", "add StaleViews"], untouched: true}
  - change: {accept: [StaleViews]}
  - expect: {status: Succeeded, warnings: [may need a backfill next]}
  - rows: {of: "SELECT count(), (SELECT sum(hits) FROM total) FROM target", equal: "SELECT 20, 10"}
