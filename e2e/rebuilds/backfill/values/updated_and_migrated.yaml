# An UPDATE has lowered a total. The table that has taken its place since lists no mutation.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
      ALTER TABLE target UPDATE total = 4500 WHERE month = 1;
      CREATE TABLE migrated AS target;
      INSERT INTO migrated SELECT * FROM target;
      EXCHANGE TABLES target AND migrated;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["(1 key) in these partitions of the target: 1", add RecomputedValues]}
  - change: {backfill: {keepPartitions: ["1"]}}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT month, sum(total) FROM target GROUP BY month", equal: "SELECT 1, 4500 UNION ALL SELECT 2, 4950"}
