# The TTL grows from 1 to 40 years. The target expires copied rows, and then gets a DELETE for a tenant who had no others.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (tenant UInt32, day Date, note String)
        ENGINE = MergeTree PARTITION BY day ORDER BY tenant TTL day + INTERVAL 1 YEAR;
      CREATE TABLE target__pub_new (tenant UInt32, day Date, note String)
        ENGINE = MergeTree PARTITION BY day ORDER BY tenant TTL day + INTERVAL 40 YEAR;
      SYSTEM STOP TTL MERGES target;
      INSERT INTO target VALUES (7, '2020-01-01', 'private'), (1, '2020-01-01', 'old');
      INSERT INTO target VALUES (1, '2060-01-01', 'new');
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      SYSTEM START TTL MERGES target;
      OPTIMIZE TABLE target PARTITION '2020-01-01' FINAL;
  - rows:
      of: SELECT note FROM target
      equal: SELECT 'new'
  - sql: DELETE FROM target WHERE tenant = 7
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT note FROM target
      equal: SELECT arrayJoin(['old', 'new'])
