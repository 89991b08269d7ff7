# The query of the view was corrected after the first inserts. The views of the table wanted have seen every insert.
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
      CREATE TABLE target (day Date, site UInt32, views UInt64, traffic UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE TABLE wanted AS target__pub_new ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY (site, day);
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM raw GROUP BY day, site;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT date AS day, site, count() AS views FROM raw WHERE path != '/0' GROUP BY day, site;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 420;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 421 AND 462;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 463 AND 711;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 712 AND 1102;
      ALTER TABLE to_target MODIFY QUERY
        SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM raw GROUP BY day, site;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1103 AND 1103;
      OPTIMIZE TABLE raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns, RecomputedValues], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 1
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1104 AND 1404;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1405 AND 1645;
          OPTIMIZE TABLE raw;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1646 AND 2022;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2023 AND 2214;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2215 AND 2378
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
