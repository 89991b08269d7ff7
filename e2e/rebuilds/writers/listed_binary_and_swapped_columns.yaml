# A client sends RowBinary with a column list, and two columns change places. The writer still works after the switch.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (tenant UInt8, n UInt8, uid String) ENGINE = MergeTree ORDER BY n;
  - sql: "insert /* a client */ into {db}.target (`n`, \"tenant\", uid) format RowBinary\n\u0001\u0002\u0001x"
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [any client], lacks: [passes on, gives values]}
  - change: {accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - sql: "insert /* a client */ into {db}.target (`n`, \"tenant\", uid) format RowBinary\n\u0001\u0002\u0001x"
  - rows:
      of: SELECT n, tenant, count(), uniqExact(*) FROM target GROUP BY n, tenant
      equal: SELECT 1, 2, 2, 1
