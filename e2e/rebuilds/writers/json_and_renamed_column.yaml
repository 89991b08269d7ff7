# A client sends JSONEachRow asynchronously, and a column is renamed. The writer would fail or store other values, so the
# rebuild waits.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8, user String) ENGINE = MergeTree ORDER BY n;
  - sql: |
      INSERT INTO {db}.target SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"}
  - rebuild: {candidate: target__pub_new, dropColumns: [uid], columns: {user: uid}}
  - expect: {status: Blocked, error: ["values for uid would be ignored", ChangedColumns], untouched: true}
