# The view is modelled on one of HyperDX. ClickHouse 24.8 cannot create a view with a UNION. The views of the table wanted have
# seen every insert.
# proves: Y-12, Y-13
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE raw (
        Timestamp DateTime64(9), TraceId String, SpanId UInt64, ParentId UInt64, Service LowCardinality(String),
        Attributes Map(LowCardinality(String), String), Duration UInt64)
        ENGINE = MergeTree PARTITION BY toDate(Timestamp) ORDER BY (Service, toDateTime(Timestamp));
      CREATE TABLE target (day Date, key LowCardinality(String), value String, count UInt64)
        ENGINE = SummingMergeTree PARTITION BY day ORDER BY (key, value);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        WITH pairs AS (
          SELECT toDate(Timestamp) AS day, '0' AS key, Attributes['0'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '1' AS key, Attributes['1'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '2' AS key, Attributes['2'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '3' AS key, Attributes['3'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '4' AS key, Attributes['4'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '5' AS key, Attributes['5'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '6' AS key, Attributes['6'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '7' AS key, Attributes['7'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '8' AS key, Attributes['8'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '9' AS key, Attributes['9'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '10' AS key, Attributes['10'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '11' AS key, Attributes['11'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '12' AS key, Attributes['12'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '13' AS key, Attributes['13'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '14' AS key, Attributes['14'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '15' AS key, Attributes['15'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '16' AS key, Attributes['16'] AS value FROM raw)
        SELECT day, key, value, count() AS count FROM pairs GROUP BY day, key, value;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3),
        map(toString(number % 17), toString(number % 4)), number % 90 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        WITH pairs AS (
          SELECT toDate(Timestamp) AS day, '0' AS key, Attributes['0'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '1' AS key, Attributes['1'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '2' AS key, Attributes['2'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '3' AS key, Attributes['3'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '4' AS key, Attributes['4'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '5' AS key, Attributes['5'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '6' AS key, Attributes['6'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '7' AS key, Attributes['7'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '8' AS key, Attributes['8'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '9' AS key, Attributes['9'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '10' AS key, Attributes['10'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '11' AS key, Attributes['11'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '12' AS key, Attributes['12'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '13' AS key, Attributes['13'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '14' AS key, Attributes['14'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '15' AS key, Attributes['15'] AS value FROM raw UNION ALL
          SELECT toDate(Timestamp) AS day, '16' AS key, Attributes['16'] AS value FROM raw)
        SELECT day, key, value, count() AS count FROM pairs GROUP BY day, key, value;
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
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
