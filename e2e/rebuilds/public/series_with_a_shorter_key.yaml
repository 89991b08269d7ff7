# A key of an Enum, a binary FixedString and an IPv6 address loses its time. Late rows have higher and lower versions.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (kind Enum8('sum' = -1, 'gauge' = 2), series FixedString(16), host IPv6, at DateTime64(9), version UInt32)
        ENGINE = ReplacingMergeTree(version) ORDER BY (kind, series, host, at);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplacingMergeTree(version) ORDER BY (kind, series, host);
      CREATE TABLE written AS target ENGINE = MergeTree PARTITION BY tuple() PRIMARY KEY tuple() ORDER BY tuple();
      CREATE VIEW samples AS SELECT number AS n, if(n % 2, 'sum', 'gauge') AS kind, MD5(toString(n % 100000)) AS series,
        toIPv6('2001:db8::1') AS host, fromUnixTimestamp64Nano(toInt64(1780300000000000000 + n)) AS at FROM numbers(301000);
      INSERT INTO target SELECT kind, series, host, at, n + 1 FROM samples WHERE n < 300000;
      INSERT INTO written SELECT kind, series, host, at, n + 1 FROM samples WHERE n < 300000;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT kind, series, host, at, if(n % 3, n + 1, 0) FROM samples WHERE n >= 300000;
      INSERT INTO written SELECT kind, series, host, at, if(n % 3, n + 1, 0) FROM samples WHERE n >= 300000;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM target FINAL
      equal: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT * FROM written ORDER BY version DESC LIMIT 1 BY series)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
