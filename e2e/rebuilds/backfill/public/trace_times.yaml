# The view is modelled on that of the OpenTelemetry exporter. The views of the table wanted have seen every insert.
# proves: Y-12, Y-13
steps:
  - sql: |
      CREATE TABLE raw (
        Timestamp DateTime64(9), TraceId String, SpanId UInt64, ParentId UInt64, Service LowCardinality(String),
        Attributes Map(LowCardinality(String), String), Duration UInt64)
        ENGINE = MergeTree PARTITION BY toDate(Timestamp) ORDER BY (Service, toDateTime(Timestamp));
      CREATE TABLE target (TraceId String, Start DateTime, End DateTime)
        ENGINE = MergeTree PARTITION BY toDate(Start) ORDER BY (TraceId, Start);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT TraceId, min(Timestamp) AS Start, max(Timestamp) AS End FROM raw WHERE TraceId != '' GROUP BY TraceId;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT TraceId, min(Timestamp) AS Start, max(Timestamp) AS End FROM raw WHERE TraceId != '' GROUP BY TraceId;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1000, 100);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(1100, 200);
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 500}
  - expect:
      status: Succeeded
      warnings: ["larger batches"]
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
      of: SELECT TraceId, min(Start), max(End) FROM target GROUP BY TraceId
      equal: SELECT TraceId, min(Start), max(End) FROM wanted GROUP BY TraceId
