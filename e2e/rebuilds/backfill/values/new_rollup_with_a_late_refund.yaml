# A new rollup needs no risk only until somebody else writes to it.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw VALUES (100, 1, 50);
  - rebuild: {candidate: target__pub_new, backfill: {}, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: INSERT INTO to_target VALUES (1, -10)
  - change: {cutover: Automatic}
  - expect: {status: Blocked, error: [add RecomputedValues]}
  - rows: {of: SELECT sum(total) FROM target, equal: SELECT 40}
