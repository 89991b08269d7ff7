# A rollup loses a column of its key. A lightweight DELETE removes a site between late rows, and the site then gets rows again.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (site LowCardinality(String), hour DateTime('Europe/Berlin'), country LowCardinality(FixedString(2)), hits UInt32)
        ENGINE = SummingMergeTree PARTITION BY toYYYYMM(hour) ORDER BY (site, hour, country);
      CREATE TABLE target__pub_new AS target
        ENGINE = SummingMergeTree PARTITION BY toYYYYMM(hour) ORDER BY (site, hour);
      CREATE TABLE written AS target ENGINE = MergeTree PARTITION BY tuple() PRIMARY KEY tuple() ORDER BY tuple();
      CREATE VIEW visits AS SELECT number AS n, toString(n % 200) AS site, toDateTime(1790812800 + intDiv(n, 400) * 3600) AS hour,
        if(n % 400 < 200, 'EE', '') AS country FROM numbers(300000);
      INSERT INTO target SELECT site, hour, country, 1 FROM visits;
      INSERT INTO written SELECT site, hour, country, 1 FROM visits;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT site, hour, country, 5 FROM visits WHERE n % 499 = 0;
      INSERT INTO written SELECT site, hour, country, 5 FROM visits WHERE n % 499 = 0;
      DELETE FROM target WHERE site = '7';
      DELETE FROM written WHERE site = '7';
      INSERT INTO target SELECT site, hour, country, 9 FROM visits WHERE n % 503 = 0;
      INSERT INTO written SELECT site, hour, country, 9 FROM visits WHERE n % 503 = 0;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT site, hour, sum(hits) FROM target GROUP BY site, hour)
      equal: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT site, hour, sum(hits) FROM written GROUP BY site, hour)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
