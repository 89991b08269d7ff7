# A view groups the rows for a ReplacingMergeTree. The views of the table wanted have seen every insert.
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
        SELECT visitor, argMax(path, at) AS page, max(at) AS seen FROM raw GROUP BY visitor;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 52;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 53 AND 422;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 423 AND 625;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 626 AND 871;
      OPTIMIZE TABLE raw;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT visitor, argMax(path, at) AS page, max(at) AS seen FROM raw GROUP BY visitor;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 872 AND 906;
      OPTIMIZE TABLE raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 2
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 907 AND 1188;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1189 AND 1658;
          OPTIMIZE TABLE raw;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1659 AND 2050;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2051 AND 2081;
      OPTIMIZE TABLE raw;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 2082 AND 2195
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
