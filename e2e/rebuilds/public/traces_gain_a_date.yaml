# A key of LowCardinality text and a UUID gains the date of a DateTime64 in its middle, under updates and tombstones.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (project LowCardinality(String), id UUID, at DateTime64(3, 'Asia/Tokyo'), version DateTime64(6), gone UInt8)
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(at) ORDER BY (project, id);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplacingMergeTree(version, gone) PARTITION BY toYYYYMM(at) ORDER BY (project, toDate(at), id);
      CREATE TABLE written AS target ENGINE = MergeTree PARTITION BY tuple() PRIMARY KEY tuple() ORDER BY tuple();
      CREATE VIEW traces AS SELECT number AS n, concat('it''s \\ ü?', toString(n % 7)) AS project, reinterpretAsUUID(MD5(toString(number))) AS id,
        fromUnixTimestamp64Milli(toInt64(1780300000000 + n * 9001)) AS at FROM numbers(301000);
      INSERT INTO target SELECT project, id, at, 1, 0 FROM traces WHERE n < 300000;
      INSERT INTO written SELECT project, id, at, 1, 0 FROM traces WHERE n < 300000;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT project, id, at, 2, n % 2 FROM traces WHERE n % 997 = 0 OR n >= 300000;
      INSERT INTO written SELECT project, id, at, 2, n % 2 FROM traces WHERE n % 997 = 0 OR n >= 300000;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(project, id, at, version)) FROM target FINAL
      equal: |
        SELECT count(), sum(cityHash64(project, id, at, version)) FROM (SELECT * FROM written ORDER BY version DESC LIMIT 1 BY id) WHERE NOT gone
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
