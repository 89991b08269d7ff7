# With the new key, merges would add up the hits of all kinds, and keep any one of them as the kind.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (day Date, kind String) ENGINE = MergeTree ORDER BY day;
      CREATE TABLE target (day Date, kind String, hits UInt64) ENGINE = SummingMergeTree ORDER BY (day, kind);
      CREATE TABLE target__pub_new AS target ENGINE = SummingMergeTree ORDER BY day;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT day, kind, count() AS hits FROM raw GROUP BY day, kind;
      INSERT INTO raw SELECT toDate('2026-01-01') + number % 5, toString(number % 3) FROM numbers(90);
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["gives kind, which the sorting key lacks", Deduplication], untouched: true}
  - rows:
      of: SELECT day, kind, sum(hits) FROM target GROUP BY ALL
      equal: SELECT day, kind, count() FROM raw GROUP BY ALL
