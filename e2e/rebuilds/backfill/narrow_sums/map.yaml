# The sum in a map overflows. The source has two partitions of 200 rows. The view is new, so no history shows a wrapped sum.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY intDiv(id, 200) ORDER BY id;
      CREATE TABLE target (site UInt8, byMap Nested(hour UInt8, views UInt8)) ENGINE = SummingMergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 400);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT [200] AS `byMap.hour`, [1] AS `byMap.views` FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 200}
  - expect: {status: Failed, error: [overflows]}
