# Each float is mostly 0, and has one -0. The new parts are sparse, and store that as 0.
# proves: Y-5, Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, a Float64, b Float32, pair Tuple(x Float64, y UInt8), point Point, maybe Nullable(Float64), list Array(Float64))
        ENGINE = MergeTree ORDER BY id SETTINGS ratio_of_defaults_for_sparse_serialization = 1;
      CREATE TABLE target__pub_new (id UInt64, a Float64, b Float32, pair Tuple(x Float64, y UInt8), point Point, maybe Nullable(Float64), list Array(Float64))
        ENGINE = MergeTree ORDER BY (id, a);
      INSERT INTO target WITH if(number = 5, round(-0.001, 2), 0) AS zero
        SELECT number, zero, zero, (zero, 0), (zero, zero), zero, [zero] FROM numbers(1000);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), countIf(a = 0 AND pair.x = 0) FROM target
      equal: SELECT 1000, 1000
