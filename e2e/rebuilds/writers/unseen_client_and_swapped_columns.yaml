# No insert is logged, and two columns change places. A client that gives values by position would store them the wrong way round.
# proves: Y-9
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE target (n UInt8, net UInt32, tax UInt32) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new (n UInt8, tax UInt32, net UInt32) ENGINE = MergeTree ORDER BY n;
      INSERT INTO target VALUES (1, 100, 19);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["column net moves from position 2 to 3", ChangedColumns], untouched: true}
  - change: {accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT net, tax FROM target", equal: "SELECT 100, 19"}
