# The view is younger than some rows of each key. The query log has the creation of its table, and no other write.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw VALUES (100, 1, 50), (101, 2, 50);
      ALTER TABLE raw ADD COLUMN note String;
      CREATE OR REPLACE VIEW report AS SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT month, sum(total) FROM target GROUP BY month", equal: "SELECT arrayJoin([1, 2]), 5000"}
