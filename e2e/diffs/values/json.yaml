# The documents print the same, but a path has another type. Whether a path has a column of its own does not count.
- sql: |
    CREATE TABLE a (id UInt8, document JSON) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    CREATE TABLE shared (id UInt8, document JSON(max_dynamic_paths = 1)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a FORMAT JSONCompactEachRow [1, {"price": 20.0}] [2, {"a": 1, "b": "x", "c": [1]}] [3, {"items": [{"price": 20.0}]}];
    INSERT INTO b FORMAT JSONCompactEachRow [1, {"price": 20}] [2, {"c": [1], "b": "x", "a": 1}] [3, {"items": [{"price": 20}]}];
    INSERT INTO shared FORMAT JSONCompactEachRow [1, {"price": 20.0}] [2, {"a": 1, "b": "x", "c": [1]}] [3, {"items": [{"price": 20.0}]}];
- diff: $db.a $db.b --where "id < 3"
  exit: 1
  counts: [0, 0, 1]
# This is a documented limit: SQL cannot list the types inside an array of objects.
- diff: $db.a $db.b --where "id = 3"
  exit: 0
- diff: $db.a $db.shared
  exit: 0
