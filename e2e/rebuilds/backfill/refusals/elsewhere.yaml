# The view is in a database that the access entry does not name.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (day Date, site UInt32, views UInt64, traffic UInt64)
        ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 100);
      CREATE DATABASE {db}_other;
      CREATE MATERIALIZED VIEW {db}_other.view TO target AS SELECT date AS day, site, 1 AS views FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["has no access"], untouched: true}
