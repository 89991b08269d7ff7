# A refreshable view that appends once a day is listed, and needs no risk.
# proves: Y-9
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (at DateTime64(6), n UInt8) ENGINE = MergeTree ORDER BY at;
      CREATE TABLE target__pub_new (at DateTime64(6), n UInt8) ENGINE = MergeTree ORDER BY (n, at);
      CREATE MATERIALIZED VIEW snapshots REFRESH AFTER 1 DAY APPEND TO target AS SELECT now64(6) AS at, 1 AS n;
      SYSTEM WAIT VIEW snapshots;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded, has: ["snapshots (refreshable view)"]}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 1
