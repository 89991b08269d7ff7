# A default has stored when each row arrived. Keeping the partition that has rows needs no risk, and keeps those times.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, month UInt32, arrived DateTime64(6) DEFAULT now64(6))
        ENGINE = MergeTree PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number, 1 FROM numbers(100);
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id, month FROM raw;
      INSERT INTO raw SELECT number, 2 FROM numbers(100, 100);
      CREATE TABLE before ENGINE = MergeTree ORDER BY id AS SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["time of the backfill to arrived", "add RecomputedValues"], untouched: true}
  - change: {backfill: {keepPartitions: ["2"]}}
  - expect: {status: Succeeded}
  - rows: {of: SELECT * FROM target WHERE month = 2, equal: SELECT * FROM before}
  - rows: {of: SELECT id FROM target, equal: SELECT id FROM raw}
