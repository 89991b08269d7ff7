# No guard can see this sum wrap, so the view is refused until it uses sum.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (ids UInt64) ENGINE = MergeTree ORDER BY tuple();
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw
        SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009,
        concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1],
        arrayMap(n -> toString(n), range(number % 3)) FROM numbers(0, 100);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT finalizeAggregation(sumWithOverflowState(toUInt8(id))) AS ids FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, accept: [OtherBatches]}
  - expect: {status: Blocked, error: ["instead of sumWithOverflow"]}
  - sql: |
      ALTER TABLE to_target MODIFY QUERY
        SELECT finalizeAggregation(sumState(toUInt8(id))) AS ids FROM raw
  - expect: {status: Succeeded}
  - rows:
      of: SELECT sum(ids) FROM target
      equal: SELECT sum(id) FROM raw
