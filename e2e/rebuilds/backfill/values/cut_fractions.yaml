# The view has stored 1 for each insert of 1.5, and a backfill would store 3 for both.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, seconds Float64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, total UInt64) ENGINE = SummingMergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id, toUInt64(sum(seconds)) AS total FROM raw GROUP BY id;
      INSERT INTO raw VALUES (1, 1.5);
      INSERT INTO raw VALUES (1, 1.5);
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["cuts the fraction", "add OtherBatches"], untouched: true}
  - rows: {of: SELECT sum(total) FROM target, equal: SELECT 2}
