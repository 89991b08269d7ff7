# The source knows nothing of an UPDATE and a DELETE on the target, so its rows would undo both.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, month UInt32) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, month UInt32, note String DEFAULT '') ENGINE = MergeTree PARTITION BY month ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number, 1 FROM numbers(100);
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id, month FROM raw;
      INSERT INTO raw SELECT number, 2 FROM numbers(100, 100);
      ALTER TABLE target UPDATE note = 'checked' WHERE id = 100 SETTINGS mutations_sync = 2;
      DELETE FROM target WHERE id = 101;
      CREATE TABLE before ENGINE = MergeTree ORDER BY id AS SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["an UPDATE or a DELETE", "add RecomputedValues"], untouched: true}
  - change: {backfill: {keepPartitions: ["2"]}}
  - expect: {status: Succeeded}
  - rows: {of: SELECT * FROM target WHERE month = 2, equal: SELECT * FROM before}
  - rows: {of: SELECT id FROM target, equal: SELECT id FROM raw WHERE id != 101}
