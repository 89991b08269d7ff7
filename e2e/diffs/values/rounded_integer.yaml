# A float prints the fewest digits that lead back to it, which may be those of the number that it has rounded. Rows 2 to 4 are equal.
- sql: |
    CREATE TABLE a (id UInt8, hits UInt32, cents Decimal(18, 2), huge Int128) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (id UInt8, hits Float32, cents Nullable(Float32), huge Float64) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, 123456790, 123456790, '100000000000000000000000'), (2, 123456792, 123456792, '99999999999999991611392'),
      (3, 0, 0.25, '-1267650600228229401496703205376'), (4, 4294967040, -7, 0), (5, 0, 0, 0);
    INSERT INTO b VALUES (1, 123456790, 123456790, 1e23), (2, 123456790, 123456790, 1e23),
      (3, -0., 0.25, -exp2(100)), (4, 4294967040, -7, 0), (5, nan, inf, 1e300);
- diff: $db.a $db.b
  exit: 1
  table: {changedColumns: {hits: 2, cents: 2, huge: 2}}
- diff: $db.a $db.b --where "id IN (2, 3, 4)"
  exit: 0
