# The view converts a count in a lambda that has a name. Each insert fits into 16 bits, and both together do not.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (k UInt8, n UInt64) ENGINE = SummingMergeTree ORDER BY k;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number FROM numbers(40000);
      INSERT INTO raw SELECT number FROM numbers(40000);
      CREATE MATERIALIZED VIEW to_target TO target AS
        WITH (x -> toUInt16(x)) AS narrow SELECT 0 AS k, narrow(count()) AS n FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Failed, error: [overflows]}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 0
