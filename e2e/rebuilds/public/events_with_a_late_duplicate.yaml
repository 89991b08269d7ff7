# Three columns of a new key change their types. A late row repeats a key, which only the candidate's index finds.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (team Int32, at DateTime64(3, 'UTC'), event String, id UUID, version UInt32)
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (at, team);
      CREATE TABLE target__pub_new (team Int64, at DateTime64(6, 'UTC'), event LowCardinality(String), id UUID, version UInt32)
        ENGINE = ReplacingMergeTree(version) PARTITION BY toYYYYMM(at) ORDER BY (team, toDate(at), event, cityHash64(id));
      CREATE VIEW events AS SELECT number AS n, n % 5 - 2 AS team, fromUnixTimestamp64Milli(toInt64(1780300000000 + n * 5001)) AS at,
        ['$view', 'click', ''][1 + n % 3] AS event, reinterpretAsUUID(MD5(toString(number))) AS id FROM numbers(301000);
      INSERT INTO target SELECT team, at, event, id, 1 FROM events WHERE n < 300000;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual, maxPauseSeconds: 60}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT team, at + INTERVAL 1 SECOND, event, id, 2 FROM events WHERE n = 123456;
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: [Deduplication]}
  - rows:
      of: |
        SELECT count() FROM target
      equal: |
        SELECT 300001
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, anyIf(exception, exception != '') FROM system.query_log
        WHERE user = '{db}_rebuilder' AND query LIKE '%__our_variant%'
      equal: |
        SELECT 1, ''
