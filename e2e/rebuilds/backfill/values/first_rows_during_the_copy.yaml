# An empty table has no values to lose. It needs the risk once its view has stored some.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, arrived DateTime DEFAULT now()) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number FROM numbers(100);
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: INSERT INTO raw VALUES (100)
  - change: {cutover: Automatic}
  - expect: {status: Blocked, error: ["add RecomputedValues"]}
  - change: {accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows: {of: SELECT id FROM target, equal: SELECT id FROM raw}
