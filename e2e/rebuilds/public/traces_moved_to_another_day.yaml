# The key gains a date. An update of a trace has another day, and merges with the copied row before it is scanned.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (project LowCardinality(String), id UUID, at DateTime64(3, 'Asia/Tokyo'), version DateTime64(6), gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(at) ORDER BY (project, id);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(at) ORDER BY (project, toDate(at), id);
      CREATE VIEW traces AS SELECT number AS n, concat('it''s \\ ü?', toString(n % 7)) AS project, reinterpretAsUUID(MD5(toString(number))) AS id,
        fromUnixTimestamp64Milli(toInt64(1780300000000 + n * 9001)) AS at FROM numbers(301000);
      INSERT INTO target SELECT project, id, at, 1, 0 FROM traces WHERE n < 300000;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT project, id, at + INTERVAL 1 DAY, 2, 0 FROM traces WHERE n = 1234;
      OPTIMIZE TABLE target FINAL;
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: [differ in]}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
