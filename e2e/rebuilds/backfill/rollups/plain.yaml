# A view filters rows and unfolds an array, and a default fills a column. The views of the table wanted have seen every insert.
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
      CREATE TABLE target (tag String, id UInt64, day Date, note String DEFAULT concat('#', tag))
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (tag, day);
      CREATE TABLE target__pub_new AS target
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (tag, day);
      CREATE TABLE wanted AS target__pub_new ENGINE = MergeTree PARTITION BY toYYYYMM(day) ORDER BY (tag, day);
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT tag, id, toDate(at) AS day FROM raw ARRAY JOIN tags AS tag WHERE seconds > 1e-7;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 278;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 279 AND 345;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 346 AND 535;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 536 AND 1004;
      OPTIMIZE TABLE raw;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT tag, id, toDate(at) AS day FROM raw ARRAY JOIN tags AS tag WHERE seconds > 1e-7;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1005 AND 1325;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 1
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1326 AND 1636;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1637 AND 1643;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1644 AND 1884;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1885 AND 2017;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2018 AND 2300
  - rows:
      of: SELECT * FROM target
      equal: SELECT * FROM wanted
