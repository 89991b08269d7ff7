# A client sends VALUES with a column list, and an expression converts a column. The writer would fail or store other values, so
# the rebuild waits.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8, uid UInt8) ENGINE = MergeTree ORDER BY n;
  - sql: INSERT INTO {db}.target (n, tenant, uid) VALUES (1, 2, 'x')
  - rebuild: {candidate: target__pub_new, columns: {uid: length(uid)}}
  - expect: {status: Blocked, error: ["column uid as String", ChangedColumns], untouched: true}
