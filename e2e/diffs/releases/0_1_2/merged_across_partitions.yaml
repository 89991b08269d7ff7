# The partition key changed, and rows of different partitions were merged. FINAL merges them in the old table too, so only --no-final sees it.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (site UInt8, day Date, hits UInt64) ENGINE = ReplacingMergeTree(day) PARTITION BY toYYYYMM(day) ORDER BY site;
    CREATE TABLE t AS t__retired_0123456789abcdef ENGINE = ReplacingMergeTree(day) PARTITION BY tuple() ORDER BY site;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, '2026-01-01', 5), (1, '2026-02-01', 7);
    INSERT INTO t SELECT * FROM t__retired_0123456789abcdef;
    OPTIMIZE TABLE t FINAL;
- diff: $db.t --retained
  exit: 0
- diff: $db.t --retained --no-final
  exit: 1
  counts: [1, 0, 0]
