# A client sends RowBinary with a column list, and a column gets a wider type. The writer would fail or store other values, so
# the rebuild waits.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt16, uid String) ENGINE = MergeTree ORDER BY n;
  - sql: "insert /* a client */ into {db}.target (`n`, \"tenant\", uid) format RowBinary\n\u0001\u0002\u0001x"
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["column tenant as UInt8", ChangedColumns], untouched: true}
