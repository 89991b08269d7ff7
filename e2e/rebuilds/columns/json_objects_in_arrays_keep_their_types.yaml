# JSON gets limits that the objects in an array exceed. That fails if their float 3.0 would become an integer.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, priced JSON, steady JSON) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES (1, '{"n": 1, "items": [{"a": 1, "price": 19.5}, {"a": 2, "price": 3.0}]}',
        '{"n": 1, "items": [{"z": 1, "day": "2026-01-05", "parts": [{"k": 1}, {"k": "a"}]}, {"z": "x", "price": 19.5}], "gaps": [{"a": 1}, null], "mixed": [1, "a", {"x": 2}], "deep": [[{"a": 1}]]}');
      CREATE TABLE target__pub_lower (id UInt64, priced JSON(max_dynamic_paths = 4), steady JSON) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_typed (id UInt64, priced JSON(max_dynamic_paths = 4, n UInt8), steady JSON) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, priced JSON, steady JSON(max_dynamic_paths = 4, max_dynamic_types = 2, n UInt8)) ENGINE = MergeTree ORDER BY id;
  - rebuild: {candidate: target__pub_lower, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column priced has a value"]}
  - rebuild: {candidate: target__pub_typed, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column priced has a value"]}
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT priced.items[].price.:Float64, steady.items[].z.:Int64 FROM target
      equal: SELECT [19.5, 3], [1, NULL]
