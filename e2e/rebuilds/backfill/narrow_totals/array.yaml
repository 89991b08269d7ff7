# The view has sumForEach([1]) in 8 bits. That is enough for each insert, but may not be for a chunk.
# proves: Y-12
steps:
  - sql: |
      CREATE VIEW page_views AS
        SELECT number AS id, number % 5 AS site, intHash32(number) % 200 AS visitor,
        toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009 AS at, concat('/', toString(number % 7)) AS path,
        number % 1000 AS bytes, number % 97 / 10 AS seconds, ['de', 'fr', NULL][number % 3 + 1] AS country,
        arrayMap(n -> toString(n), range(number % 3)) AS tags FROM numbers(10000);
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (odd UInt8, views Array(UInt8)) ENGINE = MergeTree ORDER BY odd;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 399;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT id % 2 AS odd, sumForEach([1]) AS views FROM raw GROUP BY odd;
  # The first 400 rows fit in any batch.
  - sql: CREATE TABLE target__pub_fits AS target
  - rebuild: {candidate: target__pub_fits, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT odd, sumArray(arrayFlatten([[views]])) FROM target GROUP BY odd
      equal: SELECT id % 2 AS odd, count() FROM raw GROUP BY odd
  # 800 rows do not.
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 400 AND 799;
      CREATE TABLE target__pub_wraps AS target;
  - rebuild: {candidate: target__pub_wraps, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Failed, error: [overflows]}
  - rows:
      of: SELECT odd, sumArray(arrayFlatten([[views]])) FROM target GROUP BY odd
      equal: SELECT id % 2 AS odd, count() FROM raw GROUP BY odd
  # With 64 bits they do.
  - sql: |
      ALTER TABLE to_target MODIFY QUERY
        SELECT id % 2 AS odd, sumForEach([1]) AS views FROM raw GROUP BY odd;
      CREATE TABLE target__pub_wide (odd UInt8, views Array(UInt64)) ENGINE = MergeTree ORDER BY odd;
  - rebuild: {candidate: target__pub_wide, backfill: {}, accept: [OtherBatches, RecomputedValues]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT odd, sumArray(arrayFlatten([[views]])) FROM target GROUP BY odd
      equal: SELECT id % 2 AS odd, count() FROM raw GROUP BY odd
