# The rollup of a rollup is modelled on those of Unkey. The views of the table wanted have seen every insert.
# proves: Y-12, Y-13
steps:
  - sql: |
      CREATE TABLE raw (
        Timestamp DateTime64(9), TraceId String, SpanId UInt64, ParentId UInt64, Service LowCardinality(String),
        Attributes Map(LowCardinality(String), String), Duration UInt64)
        ENGINE = MergeTree PARTITION BY toDate(Timestamp) ORDER BY (Service, toDateTime(Timestamp));
      CREATE TABLE target (
        time Date, service String, count SimpleAggregateFunction(sum, UInt64), mean AggregateFunction(avg, UInt64),
        slow AggregateFunction(quantilesExact(0.75), UInt64))
        ENGINE = AggregatingMergeTree PARTITION BY toYYYYMM(time) ORDER BY (service, time) TTL time + INTERVAL 30 YEAR;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE TABLE daily (
        time Date, service String, count SimpleAggregateFunction(sum, UInt64), mean AggregateFunction(avg, UInt64),
        slow AggregateFunction(quantilesExact(0.75), UInt64))
        ENGINE = AggregatingMergeTree PARTITION BY toYYYYMM(time) ORDER BY (service, time) TTL time + INTERVAL 30 YEAR;
      CREATE MATERIALIZED VIEW to_daily TO daily AS
        SELECT toDate(Timestamp) AS time, Service AS service, count() AS count, avgState(Duration) AS mean,
        quantilesExactState(0.75)(Duration) AS slow FROM raw GROUP BY time, service;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT toStartOfMonth(time) AS time, service, sum(count) AS count, avgMergeState(mean) AS mean,
        quantilesExactMergeState(0.75)(slow) AS slow FROM daily GROUP BY time, service;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT toStartOfMonth(time) AS time, service, sum(count) AS count, avgMergeState(mean) AS mean,
        quantilesExactMergeState(0.75)(slow) AS slow FROM daily GROUP BY time, service;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1000, 100);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1100, 200);
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 500}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 500
        sql: |
          INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
            SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
            map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1300 + 20 * {n}, 20)
  - sql: |
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1300 + 20 * {n}, 20)
  - rows:
      of: SELECT time, service, sum(count), avgMerge(mean), quantilesExactMerge(0.75)(slow) FROM target GROUP BY ALL
      equal: SELECT time, service, sum(count), avgMerge(mean), quantilesExactMerge(0.75)(slow) FROM wanted GROUP BY ALL
