# Clients insert into every key of an old rollup, so the copy is often ahead of the target. That is no changed value.
# proves: Y-13
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32, amount Int64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (month UInt32, total Int64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT month, sum(amount) AS total FROM raw GROUP BY month;
      INSERT INTO raw SELECT number, month, number FROM numbers(100) ARRAY JOIN [1, 2] AS month;
  - settings: {}
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 50
        sql: INSERT INTO raw SELECT 1000 + {n}, 1 + number, 7 FROM numbers(2)
  - rows: {of: "SELECT month, sum(total) FROM target GROUP BY month", equal: "SELECT month, sum(amount) FROM raw GROUP BY month"}
