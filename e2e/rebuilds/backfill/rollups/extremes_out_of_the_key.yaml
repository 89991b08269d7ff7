# A minimum leaves the sorting key, and the table becomes an AggregatingMergeTree. The views of the table wanted have seen every
# insert.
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
      CREATE TABLE target (visitor UInt64, first DateTime('UTC'), last DateTime('UTC'))
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY (visitor, first);
      CREATE TABLE target__pub_new (
        visitor UInt64, first SimpleAggregateFunction(min, DateTime('UTC')), last SimpleAggregateFunction(max, DateTime('UTC')))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY visitor;
      CREATE TABLE wanted AS target__pub_new ENGINE = AggregatingMergeTree ORDER BY visitor;
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT visitor, min(at) AS first, max(at) AS last FROM raw GROUP BY visitor;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 219;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 220 AND 467;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 468 AND 763;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 764 AND 771;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT visitor, min(at) AS first, max(at) AS last FROM raw GROUP BY visitor;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 772 AND 1188;
      OPTIMIZE TABLE raw;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 2
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1189 AND 1331;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1332 AND 1666;
          OPTIMIZE TABLE raw;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1667 AND 1684;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1685 AND 1951;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1952 AND 2202
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
