# The target has dropped a client's retry. The new table would store it, so that needs the risk.
# proves: Y-9
steps:
  - settings: {insert_deduplicate: "1", log_profile_events: "1"}
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/target', 'r') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64) ENGINE = ReplicatedMergeTree('/{db}/new', 'r') ORDER BY tuple();
      INSERT INTO target VALUES (1);
      INSERT INTO target VALUES (1);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [a repeated insert was deduplicated, RepeatedInserts], untouched: true}
  - sql: INSERT INTO target VALUES (1)
  - rows: {of: SELECT count() FROM target, equal: SELECT 1}
  - change: {accept: [RepeatedInserts]}
  - expect: {status: Succeeded}
