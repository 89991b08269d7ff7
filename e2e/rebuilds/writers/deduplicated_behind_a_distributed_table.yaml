# Only the insert that the Distributed table sends shows that the client's was a repeat.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1", log_profile_events: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY tuple();
      CREATE TABLE spread (id UInt64) ENGINE = Distributed('main', '{db}', 'target');
      INSERT INTO spread SETTINGS prefer_localhost_replica = 0 VALUES (1);
      SYSTEM FLUSH DISTRIBUTED spread;
      INSERT INTO spread SETTINGS prefer_localhost_replica = 0 VALUES (1);
      SYSTEM FLUSH DISTRIBUTED spread;
  - rows: {of: SELECT count() FROM target, equal: SELECT 1}
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [a repeated insert was deduplicated, RepeatedInserts], untouched: true}
