# The check of history reads each table once, and finds the one key that only the target has.
# proves: Y-13
smallThresholds: true
grants: [--backfill]
steps:
  - sql: |
      CREATE TABLE visits (page UInt32) ENGINE = MergeTree ORDER BY page;
  - sql: |
      CREATE TABLE target (page UInt32, hits UInt64)
        ENGINE = SummingMergeTree ORDER BY page SETTINGS index_granularity = 1024;
      CREATE TABLE target__pub_new (page UInt32, hits UInt64)
        ENGINE = SummingMergeTree ORDER BY page SETTINGS index_granularity = 1024;
      CREATE MATERIALIZED VIEW counting TO target AS SELECT page, count() AS hits FROM visits GROUP BY page;
      INSERT INTO visits SELECT number FROM numbers(250000);
      ALTER TABLE visits DELETE WHERE page = 123456 SETTINGS mutations_sync = 1;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [keys would vanish]}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 550000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_is_settled%' AND read_rows > 0
      equal: |
        SELECT 1, 550000
