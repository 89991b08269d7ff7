# Each user changes plans, and the target keeps the plan of the last insert. The merged source no longer has that order.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (user UInt64, plan String) ENGINE = MergeTree ORDER BY (user, plan);
      CREATE TABLE target (user UInt64, plan String) ENGINE = ReplacingMergeTree ORDER BY user;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT DISTINCT user, plan FROM raw;
      INSERT INTO raw SELECT number % 50, 'trial' FROM numbers(100);
      INSERT INTO raw SELECT number % 50, 'team' FROM numbers(100);
      INSERT INTO raw SELECT number % 50, 'basic' FROM numbers(100);
      OPTIMIZE TABLE raw FINAL;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Failed, error: [Deduplication]}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, 'basic' FROM numbers(50)
