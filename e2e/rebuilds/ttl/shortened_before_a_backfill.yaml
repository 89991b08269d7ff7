# The rollup's parts keep days that its TTL has ended, and that its source no longer has.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE raw (day Date) ENGINE = MergeTree ORDER BY day;
      CREATE TABLE target (day Date, hits UInt64) ENGINE = SummingMergeTree ORDER BY day TTL day + INTERVAL 90 DAY;
      INSERT INTO target SELECT today() - 30 - number, 1 FROM numbers(40) SETTINGS log_queries = 0;
      ALTER TABLE target MODIFY TTL day + INTERVAL 15 DAY SETTINGS materialize_ttl_after_modify = 0;
      INSERT INTO raw SELECT today();
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT day, count() AS hits FROM raw GROUP BY day;
      CREATE TABLE target__pub_new AS target;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["40 rows", LostHistory], untouched: true}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 40
