# A float would not show that these two sums differ.
# proves: Y-13
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw VALUES (1, 1, 4000000000000000000);
      INSERT INTO target VALUES (1, -1);
  - settings: {}
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [add RecomputedValues]}
  - rows: {of: SELECT sum(total) FROM target, equal: SELECT 3999999999999999999}
