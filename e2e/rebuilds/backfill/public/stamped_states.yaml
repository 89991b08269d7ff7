# The view is modelled on one of Lago, and stores the time of each insert. The views of the table wanted have seen every insert.
# proves: Y-12, Y-13
steps:
  - sql: |
      CREATE TABLE raw (customer String, at DateTime('UTC'), amount Decimal(38, 6))
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (customer, at);
      CREATE TABLE target (
        customer String, day Date, total AggregateFunction(sum, Decimal(38, 6)), events AggregateFunction(count),
        aggregated_at DateTime64(3) DEFAULT now(), seen DateTime64(3))
        ENGINE = MergeTree ORDER BY (customer, day, seen);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT customer, toDate(at) AS day, sumState(amount) AS total, countState() AS events, now64(3) AS seen FROM raw
        GROUP BY customer, day;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(0, 700);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(700, 300);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT customer, toDate(at) AS day, sumState(amount) AS total, countState() AS events, now64(3) AS seen FROM raw
        GROUP BY customer, day;
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(1000, 100);
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(1100, 200);
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 500, accept: [RecomputedValues]}
  - expect:
      status: Succeeded
      warnings: ["time of the backfill to aggregated_at, seen"]
      meanwhile:
        everyMilliseconds: 500
        sql: |
          INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
            SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(1300 + 20 * {n}, 20)
  - sql: |
      INSERT INTO raw WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t
        SELECT toString(number % 11), t, number % 1000 / 8 FROM numbers(1300 + 20 * {n}, 20)
  - rows:
      of: SELECT customer, day, sumMerge(total), countMerge(events) FROM target GROUP BY ALL
      equal: SELECT customer, day, sumMerge(total), countMerge(events) FROM wanted GROUP BY ALL
