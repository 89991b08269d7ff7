# The view converts a count that has its alias inside another expression. Each insert fits into 16 bits, and both together do not.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (k UInt8, n UInt64) ENGINE = SummingMergeTree ORDER BY k;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number FROM numbers(40000);
      INSERT INTO raw SELECT number FROM numbers(40000);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT (count() AS c) * 0 AS k, toUInt16(c) AS n FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Failed, error: [overflows]}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 0
