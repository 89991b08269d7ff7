# OPTIMIZE DEDUPLICATE removed a row while the table became a ReplacingMergeTree.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (site UInt8, id UInt8) ENGINE = MergeTree ORDER BY site;
    CREATE TABLE t AS t__retired_0123456789abcdef ENGINE = ReplacingMergeTree ORDER BY (site, id);
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 1), (1, 2), (2, 3);
    INSERT INTO t SELECT * FROM t__retired_0123456789abcdef;
    OPTIMIZE TABLE t__retired_0123456789abcdef FINAL DEDUPLICATE BY site;
- diff: $db.t --retained
  exit: 1
  counts: [0, 1, 0]
