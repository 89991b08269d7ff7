# A materialized view selects every column, and a column is renamed. The writer would fail or store other values, so the rebuild
# waits.
# proves: Y-9
steps:
  - sql: |
      CREATE TABLE target (n UInt8, tenant UInt8, uid String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tenant UInt8, user String) ENGINE = MergeTree ORDER BY n;
  - sql: |
      CREATE TABLE inlet AS target ENGINE = Null;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT * FROM inlet;
      INSERT INTO inlet VALUES (1, 2, 'x');
  - rebuild: {candidate: target__pub_new, dropColumns: [uid], columns: {user: uid}}
  - expect: {status: Blocked, error: ["passes on column uid", ChangedColumns], untouched: true}
