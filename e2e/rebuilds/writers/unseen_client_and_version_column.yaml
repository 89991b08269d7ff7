# No insert is logged, but any client would omit the new version column, and its updates would lose against the copied rows.
# proves: Y-9
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8) ENGINE = ReplacingMergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8, version UInt8) ENGINE = ReplacingMergeTree(version) ORDER BY n;
      INSERT INTO target VALUES (1, 2);
  - rebuild: {candidate: target__pub_new, columns: {version: tenant}}
  - expect: {status: Blocked, error: ["omits the new column version", ChangedColumns], untouched: true}
