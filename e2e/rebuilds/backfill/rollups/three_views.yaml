# Three views from two sources each fill some of the columns. The views of the table wanted have seen every insert.
# proves: Y-12
steps:
  - sql: |
      CREATE VIEW page_views AS
        SELECT number AS id, number % 5 AS site, intHash32(number) % 200 AS visitor,
        toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009 AS at, concat('/', toString(number % 7)) AS path,
        number % 1000 AS bytes, number % 97 / 10 AS seconds, ['de', 'fr', NULL][number % 3 + 1] AS country,
        arrayMap(n -> toString(n), range(number % 3)) AS tags FROM numbers(10000);
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = ReplicatedMergeTree('/{db}/raw', 'r1') PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE imported AS raw ENGINE = ReplicatedMergeTree('/{db}/imported', 'r1') PARTITION BY toYYYYMM(at)
        ORDER BY (site, at);
      CREATE TABLE target (day Date, site UInt32, views UInt64, traffic UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE wanted AS target__pub_new ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT date AS day, site, toUInt64(count()) - countIf(bytes = 7) AS views FROM raw GROUP BY day, site;
      CREATE MATERIALIZED VIEW to_wanted_2 TO wanted AS
        SELECT date AS day, site, bytes AS traffic FROM raw;
      CREATE MATERIALIZED VIEW to_wanted_3 TO wanted AS
        SELECT date AS day, site, 1 AS views, bytes AS traffic FROM imported;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 379;
      INSERT INTO imported SELECT * FROM page_views WHERE id BETWEEN 380 AND 563;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 564 AND 971;
      INSERT INTO imported SELECT * FROM page_views WHERE id BETWEEN 972 AND 1325;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT date AS day, site, toUInt64(count()) - countIf(bytes = 7) AS views FROM raw GROUP BY day, site;
      CREATE MATERIALIZED VIEW to_target_2 TO target AS
        SELECT date AS day, site, bytes AS traffic FROM raw;
      CREATE MATERIALIZED VIEW to_target_3 TO target AS
        SELECT date AS day, site, 1 AS views, bytes AS traffic FROM imported;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1326 AND 1704;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 3
        sql: |
          INSERT INTO imported SELECT * FROM page_views WHERE id BETWEEN 1705 AND 1976;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1977 AND 1991;
  - sql: |
      INSERT INTO imported SELECT * FROM page_views WHERE id BETWEEN 1992 AND 2389;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2390 AND 2872;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO imported SELECT * FROM page_views WHERE id BETWEEN 2873 AND 3000
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
