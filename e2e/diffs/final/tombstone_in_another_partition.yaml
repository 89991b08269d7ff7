# Pruning before FINAL would hide the tombstone and the newer row, and bring the old rows back.
- sql: |
    CREATE TABLE a (id UInt64, day Date, version UInt8, deleted UInt8) ENGINE = ReplacingMergeTree(version, deleted) PARTITION BY toYYYYMM(day) ORDER BY id;
    INSERT INTO a SELECT number, '2026-01-10', 1, 0 FROM numbers(10);
    INSERT INTO a VALUES (1, '2026-02-10', 2, 1), (2, '2026-02-10', 2, 0);
    CREATE TABLE right ENGINE = MergeTree ORDER BY id AS SELECT * FROM a FINAL;
    CREATE TABLE wrong ENGINE = MergeTree ORDER BY id AS SELECT * FROM a WHERE version = 1;
- diff: $db.a $db.right --where "day < '2026-02-01'"
  exit: 0
  table: {left: {rows: 8}}
- diff: $db.a $db.right --where "toYYYYMM(day) = 202601 AND version = 1"
  exit: 0
- diff: $db.a $db.wrong --where "day < '2026-02-01'"
  exit: 1
  counts: [0, 2, 0]
- diff: $db.a $db.wrong --where "day < '2026-02-01'" --no-final
  exit: 0
