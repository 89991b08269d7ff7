# The new table has no sorting key. Its rows are right, and diff does not compare definitions. So it also misses the plain engine of 0.1.3.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
    CREATE TABLE t ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM t__retired_0123456789abcdef;
- diff: $db.t --retained
  exit: 0
