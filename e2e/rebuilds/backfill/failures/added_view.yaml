# A second view is created after the copy.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (visitor UInt64, page String, seen DateTime('UTC'))
        ENGINE = ReplacingMergeTree(seen) ORDER BY visitor;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 100);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT visitor, path AS page, at AS seen FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: CREATE MATERIALIZED VIEW second_view TO target AS SELECT visitor, path AS page, at AS seen FROM raw
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["changed during"]}
