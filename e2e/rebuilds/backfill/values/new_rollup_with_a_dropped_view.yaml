# A second view has written to the new rollup, and is gone.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
      CREATE TABLE refunds (month UInt32, total Int64) ENGINE = Null;
      CREATE MATERIALIZED VIEW refunding TO target AS SELECT * FROM refunds;
      INSERT INTO refunds VALUES (1, -450);
      DROP VIEW refunding;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [add RecomputedValues]}
  - rows: {of: SELECT sum(total) FROM target WHERE month = 1, equal: SELECT 4500}
