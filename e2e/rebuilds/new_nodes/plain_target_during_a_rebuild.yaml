# The target gets new nodes in Keeper after the copy, so later inserts have block numbers that were already copied.
# proves: Y-3, C-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, value UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, value UInt64 CODEC(ZSTD)) ENGINE = ReplicatedMergeTree('/{db}/new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, number FROM numbers(0, 100);
      INSERT INTO target SELECT number, number FROM numbers(100, 100);
      INSERT INTO target SELECT number, number FROM numbers(200, 100);
      OPTIMIZE TABLE target FINAL;
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DETACH TABLE target SYNC;
      SYSTEM DROP REPLICA 'r1' FROM ZKPATH '/{db}/target';
      ATTACH TABLE target;
      SYSTEM RESTORE REPLICA {db}.target;
      -- The restore leaves the sources of the merge detached.
      ALTER TABLE target DROP DETACHED PARTITION tuple() SETTINGS allow_drop_detached = 1;
      INSERT INTO target SELECT number, number FROM numbers(300, 100);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, number FROM numbers(400)
