# A part was replaced by one with as many rows, and the new table has the former. In 0.1.3, a table that was created again had the same effect.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef ENGINE = MergeTree ORDER BY id AS SELECT number + 100 AS id, 1 AS site FROM numbers(50);
    CREATE TABLE t ENGINE = MergeTree ORDER BY (site, id) AS SELECT number AS id, 1 AS site FROM numbers(50);
- diff: $db.t --retained
  exit: 1
  counts: [50, 50, 0]
- diff: $db.t --retained --allow-new-rows
  exit: 1
  counts: [50, 0, 0]
