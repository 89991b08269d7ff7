# No merge has removed a row of January from the source yet, but the next one will. The views of the table wanted have seen
# every insert.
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
      CREATE TABLE target (day Date, site UInt32, views UInt64, traffic UInt64)
        ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM raw GROUP BY day, site;
      -- February of the target lacks these rows, so it has to be recomputed.
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 499 AND id * 7919 % 500009 > 300000;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM raw GROUP BY day, site;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 500 AND 2499;
      ALTER TABLE raw MODIFY TTL at + INTERVAL 1 DAY WHERE toMonth(at) = 1 SETTINGS materialize_ttl_after_modify = 0;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [LostHistory, expire, ": 202601; stored values would change", ": 202602", and RecomputedValues]}
  - change: {backfill: {keepPartitions: ["202601"]}, accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
