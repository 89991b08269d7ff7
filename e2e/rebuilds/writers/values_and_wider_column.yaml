# A client sends VALUES without a column list, and a column gets a wider type. The writer still works after the switch.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt16, uid String) ENGINE = MergeTree ORDER BY n;
  - sql: INSERT INTO {db}.target VALUES (1, 2, 'x')
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - sql: INSERT INTO {db}.target VALUES (1, 2, 'x')
  - rows:
      of: SELECT n, tenant, count(), uniqExact(*) FROM target GROUP BY n, tenant
      equal: SELECT 1, 2, 2, 1
