# A key and a minimum have -0, which the new sparse parts store as 0.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, a Float64, low SimpleAggregateFunction(min, Float64))
        ENGINE = AggregatingMergeTree ORDER BY (id, a) SETTINGS ratio_of_defaults_for_sparse_serialization = 1;
      CREATE TABLE target__pub_new (id UInt64, a Float64, low SimpleAggregateFunction(min, Float64)) ENGINE = AggregatingMergeTree ORDER BY (a, id);
      INSERT INTO target WITH if(number = 5, round(-0.001, 2), 0) AS zero SELECT number, zero, zero FROM numbers(1000);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), countIf(a = 0 AND low = 0) FROM target FINAL
      equal: SELECT 1000, 1000
