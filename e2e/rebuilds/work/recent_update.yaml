# The preview warns of a statement that would make the rebuild copy rows again.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, status UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY account;
      INSERT INTO target VALUES (1, 1, 1), (2, 2, 2);
      DELETE FROM target WHERE id = 2;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp, lacks: [lately]}
  - sql: |
      ALTER TABLE target UPDATE status = 0 WHERE id = 1;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, warnings: [has had an UPDATE, stop them until the switch]}
