# A refund went straight into the rollup, longer ago than the query log reaches. The recomputed total is higher.
# proves: Y-13
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
      INSERT INTO target VALUES (1, -450);
  - settings: {}
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect:
      status: Blocked
      error: ["stored values would change (1 key) in these partitions of the target: 1", add RecomputedValues]
      notInError: [LostHistory, "1,2"]
  - change: {accept: [LostHistory]}
  - expect: {status: Blocked, error: [add RecomputedValues]}
  - rows: {of: "SELECT month, sum(total) FROM target GROUP BY month", equal: "SELECT 1, 4500 UNION ALL SELECT 2, 4950"}
  - change: {accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT month, sum(total) FROM target GROUP BY month", equal: "SELECT 1, 4950 UNION ALL SELECT 2, 4950"}
