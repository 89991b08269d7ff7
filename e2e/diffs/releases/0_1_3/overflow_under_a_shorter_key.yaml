# A shorter key joins rows, so the tables differ in any case. A view of the intended sums shows the one that overflowed.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (site UInt8, page UInt8, hits UInt8) ENGINE = SummingMergeTree(hits) ORDER BY (site, page);
    CREATE TABLE t (site UInt8, hits UInt8) ENGINE = SummingMergeTree(hits) ORDER BY site;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 1, 200), (1, 2, 200), (2, 1, 1), (2, 2, 1);
    INSERT INTO t SELECT site, hits FROM t__retired_0123456789abcdef;
    CREATE VIEW intended AS SELECT site, sum(hits) AS hits FROM t__retired_0123456789abcdef GROUP BY site;
- diff: $db.t --retained --ignore-column page
  exit: 1
- diff: $db.intended $db.t
  exit: 1
  counts: [0, 0, 1]
  says: ["400", "144"]
