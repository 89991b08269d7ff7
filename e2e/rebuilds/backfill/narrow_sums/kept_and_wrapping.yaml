# The new key joins the two sums of a kept partition, which do not fit their column together.
# proves: Y-11, Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (day UInt8, site UInt8, views UInt8)
        ENGINE = SummingMergeTree(views) PARTITION BY day ORDER BY (day, site);
      CREATE TABLE target__pub_new (day UInt8, site UInt8, views UInt8)
        ENGINE = SummingMergeTree(views) PARTITION BY day ORDER BY day;
      INSERT INTO target VALUES (1, 1, 100), (1, 2, 200);
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 50);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT 2 AS day, count() AS views FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {keepPartitions: ["1"]}, accept: [Deduplication]}
  - expect: {status: Failed, error: ["does not fit"]}
  - rows:
      of: SELECT day, sum(views) FROM target FINAL GROUP BY day
      equal: SELECT 1, 300
