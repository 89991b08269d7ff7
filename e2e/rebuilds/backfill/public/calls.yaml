# The views are modelled on those of SigNoz. A span and its parent are in one insert and one partition, but far apart in their
# part. The views of the table wanted have seen every insert.
# proves: Y-12, Y-13
steps:
  - sql: |
      CREATE TABLE raw (
        Timestamp DateTime64(9), TraceId String, SpanId UInt64, ParentId UInt64, Service LowCardinality(String),
        Attributes Map(LowCardinality(String), String), Duration UInt64)
        ENGINE = MergeTree ORDER BY (Service, Timestamp);
      CREATE TABLE target (caller String, callee String, calls SimpleAggregateFunction(sum, UInt64))
        ENGINE = AggregatingMergeTree ORDER BY (caller, callee);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT A.Service AS caller, B.Service AS callee, count(*) AS calls FROM raw AS A, raw AS B
        WHERE A.Service != B.Service AND A.SpanId = B.ParentId GROUP BY caller, callee;
      CREATE MATERIALIZED VIEW to_wanted_2 TO wanted AS
        SELECT Service AS caller, 'database' AS callee, count() AS calls FROM raw WHERE Attributes['3'] != '' GROUP BY caller;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT A.Service AS caller, B.Service AS callee, count(*) AS calls FROM raw AS A, raw AS B
        WHERE A.Service != B.Service AND A.SpanId = B.ParentId GROUP BY caller, callee;
      CREATE MATERIALIZED VIEW to_target_2 TO target AS
        SELECT Service AS caller, 'database' AS callee, count() AS calls FROM raw WHERE Attributes['3'] != '' GROUP BY caller;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1000, 100);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1100, 200);
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 500}
  - expect: {status: Blocked, error: [OtherBatches], notInError: [LostHistory, Deduplication]}
  - change: {accept: [OtherBatches]}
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
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
