# The sorting key names the partition's column, but does not determine the partition.
- sql: |
    CREATE TABLE a (id UInt64, day Date, version UInt8) ENGINE = ReplacingMergeTree(version) PARTITION BY day ORDER BY (toYYYYMM(day), id);
    INSERT INTO a VALUES (1, '2026-01-10', 1), (2, '2026-01-10', 1), (1, '2026-01-20', 2);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT * FROM a FINAL;
- diff: $db.a $db.b --where "day = '2026-01-10'"
  exit: 0
  table: {left: {rows: 1}}
