# A view of statistics for each trace is added after most observations have arrived. It is modelled on a proposal for Langfuse.
# proves: Y-12
steps:
  - sql: |
      CREATE VIEW arriving AS
        SELECT number AS id, toString(number % 3) AS project, hex(number % 101) AS trace,
        toDateTime64('2026-01-31 23:00:00', 3, 'UTC') + number * 5 AS began, if(number % 7 = 0, NULL, began + 2) AS ended,
        toDecimal64(number % 50, 6) / 1000 AS cost, map('input', number % 90, 'output', number % 11) AS tokens FROM numbers(2000);
      CREATE TABLE raw (
        id UInt64, project String, trace String, began DateTime64(3, 'UTC'), ended Nullable(DateTime64(3, 'UTC')),
        cost Decimal64(6), tokens Map(String, UInt64))
        ENGINE = MergeTree PARTITION BY toYYYYMM(began) ORDER BY (project, began);
      CREATE TABLE target (
        project String, trace String, observations SimpleAggregateFunction(sum, UInt64),
        first SimpleAggregateFunction(min, DateTime64(3, 'UTC')), last SimpleAggregateFunction(max, Nullable(DateTime64(3, 'UTC'))),
        spent SimpleAggregateFunction(sum, Decimal128(6)), used SimpleAggregateFunction(sumMap, Map(String, UInt64)))
        ENGINE = AggregatingMergeTree ORDER BY (project, trace);
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT * FROM arriving WHERE id < 1500;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT project, trace, count() AS observations, min(began) AS first, max(ended) AS last, sum(cost) AS spent,
        sumMap(tokens) AS used FROM raw GROUP BY project, trace;
      INSERT INTO raw SELECT * FROM arriving WHERE id BETWEEN 1500 AND 1799;
  - rebuild: {candidate: target__pub_new, backfill: {}, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO raw SELECT * FROM arriving WHERE id >= 1800;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT project, trace, count(), min(began), max(ended), sum(cost), sumMap(tokens) FROM arriving GROUP BY project, trace
