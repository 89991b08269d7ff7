# Every value fits the type that its path gets, and a row may lack the path.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, properties JSON) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, properties JSON(max_dynamic_paths = 8, ms UInt32, zip String, at DateTime64(3), times Map(String, UInt32), SKIP unused)) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES (1, '{"ms": 75, "zip": "00501", "at": "2026-01-05 10:00:00", "times": {"dns": 3}}'), (2, '{"other": 1}');
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT properties.ms, properties.zip, properties.times FROM target WHERE id = 1
      equal: SELECT 75, '00501', map('dns', 3)
