# A client sends JSONEachRow asynchronously, and a column is dropped. The writer still works after the switch.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8) ENGINE = MergeTree ORDER BY n;
  - sql: |
      INSERT INTO {db}.target SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"}
  - rebuild: {candidate: target__pub_new, dropColumns: [uid]}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO {db}.target SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"}
  - rows:
      of: SELECT n, tenant, count(), uniqExact(*) FROM target GROUP BY n, tenant
      equal: SELECT 1, 2, 2, 1
