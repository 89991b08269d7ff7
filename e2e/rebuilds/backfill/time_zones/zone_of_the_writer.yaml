# The day depends on the time zone of the writer, which is not that of the server.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (ms Int64) ENGINE = MergeTree ORDER BY ms;
      CREATE TABLE target (day Date, views UInt64) ENGINE = SummingMergeTree ORDER BY day;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE wanted AS target;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT toDate(fromUnixTimestamp64Milli(ms)) AS day, count() AS views FROM raw GROUP BY day;
  - settings: {session_timezone: Asia/Tokyo}
  - sql: INSERT INTO raw SELECT 1767225600000 + number * number * 25000 FROM numbers(100)
  - settings: {}
  - sql: |
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT toDate(fromUnixTimestamp64Milli(ms)) AS day, count() AS views FROM raw GROUP BY day
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [Asia/Tokyo]}
