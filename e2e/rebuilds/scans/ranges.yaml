# Ranges of the sorting key divide the scan and the comparison, so each reads the tables once. One service has most rows.
# proves: Y-11, Y-15
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (service LowCardinality(String), level Enum8('warn' = 1, 'error' = 2), at DateTime64(3, 'Europe/Berlin'), trace UUID, version UInt32)
        ENGINE = MergeTree ORDER BY (service, level, toStartOfHour(at), trace) SETTINGS index_granularity = 1024;
      CREATE TABLE target__pub_new (service LowCardinality(String), level Enum8('warn' = 1, 'error' = 2), at DateTime64(3, 'Europe/Berlin'), trace UUID, version UInt32)
        ENGINE = ReplacingMergeTree(version) ORDER BY (service, level, toStartOfHour(at), trace) SETTINGS index_granularity = 1024;
      INSERT INTO target WITH intDiv(number, 2) AS n
        SELECT if(n % 10 = 0, 'api', 'it''s, \xFF'), 1 + n % 2, 1700000000 + n, reinterpretAsUUID(sipHash128(n)), number % 2 FROM numbers(500000);
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target WHERE version = 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication]}
  - expect: {status: Succeeded, has: ['"rows":250000,']}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 550000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0
      equal: |
        SELECT 1, 550000
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 1150000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_differs%' AND read_rows > 0
      equal: |
        SELECT 1, 1150000
