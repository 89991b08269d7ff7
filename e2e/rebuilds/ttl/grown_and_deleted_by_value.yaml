# The TTL grows from 90 to 365 days. The target expires copied rows, and then gets a DELETE that a ReplacingMergeTree cannot repeat.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (tenant UInt32, day Date, note String)
        ENGINE = ReplacingMergeTree PARTITION BY day ORDER BY tenant TTL day + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (tenant UInt32, day Date, note String)
        ENGINE = ReplacingMergeTree PARTITION BY day ORDER BY tenant TTL day + INTERVAL 365 DAY;
      SYSTEM STOP TTL MERGES target;
      INSERT INTO target VALUES (7, today() - 100, 'private'), (1, today() - 100, 'old');
      INSERT INTO target VALUES (1, today(), 'new');
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      SYSTEM START TTL MERGES target;
      OPTIMIZE TABLE target FINAL;
  - rows:
      of: SELECT note FROM target
      equal: SELECT 'new'
  - expect: {status: CaughtUp}
  - sql: DELETE FROM target WHERE note = 'private'
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT note FROM target
      equal: SELECT 'new'
