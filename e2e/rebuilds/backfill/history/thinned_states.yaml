# The source has lost half of January, which lowers states of the target. The views of the table wanted have seen every insert.
# proves: Y-13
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
      CREATE TABLE target (
        day Date, country Nullable(String), visitors AggregateFunction(uniq, UInt64), mean AggregateFunction(avg, Float64),
        sizes AggregateFunction(quantilesExact(0.5, 0.9), UInt32), entry AggregateFunction(argMin, String, DateTime('UTC')),
        first SimpleAggregateFunction(min, DateTime('UTC')), total SimpleAggregateFunction(sum, Float64),
        pages SimpleAggregateFunction(groupUniqArrayArray, Array(String)))
        ENGINE = AggregatingMergeTree PARTITION BY toYYYYMM(day) ORDER BY (day, country) SETTINGS allow_nullable_key = 1;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT date AS day, country, uniqState(visitor) AS visitors, avgState(seconds) AS mean,
        quantilesExactState(0.5, 0.9)(bytes) AS sizes, argMinState(CAST(path, 'String'), at) AS entry, min(at) AS first,
        sum(seconds) AS total, groupUniqArray(path) AS pages FROM raw GROUP BY ALL;
      -- February of the target lacks these rows, so it has to be recomputed.
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 499 AND id * 7919 % 500009 > 300000;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT date AS day, country, uniqState(visitor) AS visitors, avgState(seconds) AS mean,
        quantilesExactState(0.5, 0.9)(bytes) AS sizes, argMinState(CAST(path, 'String'), at) AS entry, min(at) AS first,
        sum(seconds) AS total, groupUniqArray(path) AS pages FROM raw GROUP BY ALL;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 500 AND 2499;
      ALTER TABLE raw DELETE WHERE toMonth(at) = 1 AND id % 2 = 0;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [LostHistory, shrink, ": 202601; stored values would change", ": 202602", and RecomputedValues]}
  - change: {backfill: {keepPartitions: ["202601"]}, accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT day, country, uniqMerge(visitors), round(avgMerge(mean) * 997), quantilesExactMerge(0.5, 0.9)(sizes),
          argMinMerge(entry), min(first), round(sum(total), 3), arraySort(groupUniqArrayArray(pages)) FROM target GROUP BY ALL
      equal: |
        SELECT day, country, uniqMerge(visitors), round(avgMerge(mean) * 997), quantilesExactMerge(0.5, 0.9)(sizes),
          argMinMerge(entry), min(first), round(sum(total), 3), arraySort(groupUniqArrayArray(pages)) FROM wanted GROUP BY ALL
