# The hash of a LowCardinality column is a LowCardinality(UInt64), and borders of ranges have that type.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (event LowCardinality(String), id UUID, version UInt32)
        ENGINE = MergeTree ORDER BY (cityHash64(event), id);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplacingMergeTree(version) ORDER BY (cityHash64(event), id);
      INSERT INTO target SELECT toString(number % 50), reinterpretAsUUID(MD5(toString(number))), 1 FROM numbers(300000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count() FROM target FINAL
      equal: |
        SELECT 300000
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
