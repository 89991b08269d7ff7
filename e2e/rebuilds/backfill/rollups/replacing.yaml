# A view keeps the latest page of each visitor. The views of the table wanted have seen every insert.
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
      CREATE TABLE target (visitor UInt64, page String, seen DateTime('UTC'))
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1', seen) ORDER BY visitor;
      CREATE TABLE target__pub_new AS target ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1', seen)
        ORDER BY visitor;
      CREATE TABLE wanted AS target__pub_new ENGINE = ReplacingMergeTree(seen) ORDER BY visitor;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT visitor, path AS page, at AS seen FROM raw;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 485;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 486 AND 920;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 921 AND 949;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 950 AND 996;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT visitor, path AS page, at AS seen FROM raw;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 997 AND 1424;
      OPTIMIZE TABLE raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 3
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1425 AND 1839;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1840 AND 2182;
          OPTIMIZE TABLE raw;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2183 AND 2311;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2312 AND 2622;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2623 AND 2731
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
