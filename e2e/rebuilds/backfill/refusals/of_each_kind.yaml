# One message names a row policy and a Buffer table.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (site UInt32, at DateTime('UTC')) ENGINE = MergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 100);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT DISTINCT site, at FROM raw;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(100, 100);
      CREATE ROW POLICY some ON raw USING id % 3 TO {db}_rebuilder;
      CREATE TABLE target_all AS target ENGINE = Buffer({db}, target, 1, 1, 1, 9, 9, 999, 999);
      CREATE MATERIALIZED VIEW to_buffer TO target_all AS SELECT site, at FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["refused for 2 reasons"], untouched: true}
