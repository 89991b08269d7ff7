# The undo kept the converted values. Only the first of the two retained tables has the original ones.
- sql: |
    CREATE TABLE t__retired_1111111111111111 ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 5 AS price;
    CREATE TABLE t__retired_2222222222222222 ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 500 AS price;
    CREATE TABLE t ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 500 AS price;
- diff: $db.t --retained
  exit: 3
- diff: $db.t__retired_1111111111111111 $db.t
  exit: 1
  counts: [0, 0, 1]
