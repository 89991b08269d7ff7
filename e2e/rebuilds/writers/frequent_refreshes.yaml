# A refreshable view appends every second, so a pause would lose refreshes. Once it is stopped, the rebuild goes on.
# proves: Y-9
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (at DateTime64(6), n UInt8) ENGINE = MergeTree ORDER BY at;
      CREATE TABLE target__pub_new (at DateTime64(6), n UInt8) ENGINE = MergeTree ORDER BY (n, at);
      CREATE MATERIALIZED VIEW snapshots REFRESH EVERY 1 SECOND APPEND TO target AS SELECT now64(6) AS at, 1 AS n;
      SYSTEM WAIT VIEW snapshots;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: [snapshots, LostInserts, SYSTEM STOP VIEW], untouched: true}
  - sql: SYSTEM STOP VIEW snapshots
  - expect: {status: Succeeded}
