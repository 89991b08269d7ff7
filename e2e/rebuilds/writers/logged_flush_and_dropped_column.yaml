# Newer servers log the flush of an asynchronous insert, with its full column list, under the client's user. The case adds such
# a row to the query log. Then a column is dropped. The writer still works after the switch.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8) ENGINE = MergeTree ORDER BY n;
  - sql: |
      INSERT INTO {db}.target SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"};
      SYSTEM FLUSH LOGS;
      INSERT INTO system.query_log SELECT * REPLACE ('default' AS user) FROM system.query_log
        WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{db}.target %';
      SELECT throwIf(count() = 0) FROM system.query_log
        WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{db}.target %' AND user = 'default';
  - rebuild: {candidate: target__pub_new, dropColumns: [uid]}
  - expect: {status: Succeeded}
  - sql: |
      INSERT INTO {db}.target SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"};
      SYSTEM FLUSH LOGS;
      INSERT INTO system.query_log SELECT * REPLACE ('default' AS user) FROM system.query_log
        WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{db}.target %';
      SELECT throwIf(count() = 0) FROM system.query_log
        WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{db}.target %' AND user = 'default';
  - rows:
      of: SELECT n, tenant, count(), uniqExact(*) FROM target GROUP BY n, tenant
      equal: SELECT 1, 2, 2, 1
