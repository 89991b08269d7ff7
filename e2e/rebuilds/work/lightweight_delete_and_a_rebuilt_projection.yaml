# In this mode, a lightweight DELETE can leave its rows in the projection.
# proves: Y-3
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, PROJECTION by_account (SELECT * ORDER BY account))
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id
        SETTINGS lightweight_mutation_projection_mode = 'rebuild', index_granularity = 128;
      INSERT INTO target SELECT number, number % 10 FROM numbers(10000);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target WHERE id < 100;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT id FROM target WHERE account = 3 SETTINGS force_optimize_projection = 1
      equal: SELECT number FROM numbers(100, 9900) WHERE number % 10 = 3
