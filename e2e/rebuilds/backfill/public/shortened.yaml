# The view is modelled on one of Langfuse. Later inserts update and delete rows, also with the same version. The views of the
# table wanted have seen every insert.
# proves: Y-12, Y-13
steps:
  - sql: |
      CREATE TABLE raw (project UInt8, id UInt64, day Date, input String, version UInt64, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(day) ORDER BY (project, day, id);
      CREATE TABLE target (project UInt8, id UInt64, day Date, input String, version UInt64, gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(day) ORDER BY (project, day, id);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT project, id, day, leftUTF8(input, 8) AS input, version, gone FROM raw;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300),
        number % 7 = 0 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300),
        number % 7 = 0 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT project, id, day, leftUTF8(input, 8) AS input, version, gone FROM raw;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300),
        number % 7 = 0 FROM numbers(1000, 100);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300),
        number % 7 = 0 FROM numbers(1100, 200);
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 500}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 500
        sql: |
          INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
            SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9),
            intDiv(number, 1300), number % 7 = 0 FROM numbers(1300 + 20 * {n}, 20)
  - sql: |
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300),
        number % 7 = 0 FROM numbers(1300 + 20 * {n}, 20)
  - rows:
      of: SELECT * FROM target FINAL WHERE NOT gone
      equal: SELECT * FROM wanted FINAL WHERE NOT gone
