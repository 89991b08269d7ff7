# The count is in the second SELECT of a UNION, where its name does not matter. Each insert fits into 16 bits, and both together do
# not.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (k UInt8, n UInt64) ENGINE = SummingMergeTree ORDER BY k;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number FROM numbers(40000);
      INSERT INTO raw SELECT number FROM numbers(40000);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT 0 AS k, toUInt16(g) AS n FROM (SELECT id * 0 AS g FROM raw UNION ALL SELECT count() AS other FROM raw);
  - rebuild: {candidate: target__pub_new, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Failed, error: [overflows]}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 0
