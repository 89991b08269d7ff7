# A path got a type. One value was rounded and one wrapped, and the third fits.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, document JSON) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE t (id UInt8, document JSON(count UInt8)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef FORMAT JSONCompactEachRow [1, {"count": 2.7}] [2, {"count": 300}] [3, {"count": 5}];
    INSERT INTO t FORMAT JSONCompactEachRow [1, {"count": 2}] [2, {"count": 44}] [3, {"count": 5}];
- diff: $db.t --retained --where "id < 3"
  exit: 1
  counts: [0, 0, 2]
- diff: $db.t --retained --where "id = 3"
  exit: 0
