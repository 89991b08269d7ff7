# The TTL grows from 1 to 40 years. The target expires copied rows, and then gets a DELETE that changes no part of the replicated
# table.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (tenant UInt32, day Date, note String)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY tenant TTL day + INTERVAL 1 YEAR;
      CREATE TABLE target__pub_new (tenant UInt32, day Date, note String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r') ORDER BY tenant TTL day + INTERVAL 40 YEAR;
      SYSTEM STOP TTL MERGES target;
      INSERT INTO target VALUES (7, '2020-01-01', 'private'), (1, '2020-01-01', 'old');
      INSERT INTO target VALUES (1, '2060-01-01', 'new');
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  # The TTL does the same to this part, but at a time of its own.
  - sql: ALTER TABLE target DROP PART 'all_0_0_0'
  - rows:
      of: SELECT note FROM target
      equal: SELECT 'new'
  - sql: ALTER TABLE target DELETE WHERE tenant = 7
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT note FROM target
      equal: SELECT arrayJoin(['old', 'new'])
