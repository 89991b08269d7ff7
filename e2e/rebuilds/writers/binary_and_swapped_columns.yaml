# A client sends RowBinary without a column list, and two columns change places. The writer would fail or store other values, so
# the rebuild waits.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (tenant UInt8, n UInt8, uid String) ENGINE = MergeTree ORDER BY n;
  - sql: "INSERT INTO {db}.target FORMAT RowBinary\n\u0001\u0002\u0001x"
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["by position", ChangedColumns], untouched: true}
