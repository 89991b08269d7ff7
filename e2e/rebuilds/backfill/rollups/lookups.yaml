# A view joins a table and reads a dictionary. The views of the table wanted have seen every insert.
# proves: Y-12
grants: [--backfill]
steps:
  - sql: |
      CREATE VIEW page_views AS
        SELECT number AS id, number % 5 AS site, intHash32(number) % 200 AS visitor,
        toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009 AS at, concat('/', toString(number % 7)) AS path,
        number % 1000 AS bytes, number % 97 / 10 AS seconds, ['de', 'fr', NULL][number % 3 + 1] AS country,
        arrayMap(n -> toString(n), range(number % 3)) AS tags FROM numbers(10000);
      CREATE TABLE sites (site UInt64, owner String) ENGINE = ReplicatedMergeTree('/{db}/sites', 'r1') ORDER BY site;
      INSERT INTO sites SELECT number, concat('owner ', toString(number % 2)) FROM numbers(4);
      CREATE DICTIONARY plans (site UInt64,
        plan String DEFAULT 'free') PRIMARY KEY site SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0);
      CREATE TABLE raw (
        id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, seconds Float64,
        country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), is_home ALIAS path = '/0')
        ENGINE = ReplicatedMergeTree('/{db}/raw', 'r1') PARTITION BY toYYYYMM(at) ORDER BY (site, at);
      CREATE TABLE target (owner String, plan String, views UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') ORDER BY (owner, plan);
      CREATE TABLE target__pub_new AS target ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1')
        ORDER BY (owner, plan);
      CREATE TABLE wanted AS target__pub_new ENGINE = SummingMergeTree ORDER BY (owner, plan);
      CREATE MATERIALIZED VIEW to_wanted TO wanted AS
        SELECT s.owner AS owner, dictGet('{db}.plans', 'plan', toUInt64(e.site)) AS plan, count() AS views
        FROM raw AS e LEFT JOIN {db}.sites AS s ON e.site = s.site GROUP BY owner, plan;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 0 AND 492;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 493 AND 685;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 686 AND 750;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 751 AND 849;
      OPTIMIZE TABLE raw;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT s.owner AS owner, dictGet('{db}.plans', 'plan', toUInt64(e.site)) AS plan, count() AS views
        FROM raw AS e LEFT JOIN {db}.sites AS s ON e.site = s.site GROUP BY owner, plan;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 850 AND 893;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 300, accept: [ChangedColumns, RecomputedValues], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        afterChunk: 3
        sql: |
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 894 AND 1309;
          INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1310 AND 1569;
          OPTIMIZE TABLE raw;
  - sql: |
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1570 AND 1898;
      INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1899 AND 1914;
      OPTIMIZE TABLE raw;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: INSERT INTO raw SELECT * FROM page_views WHERE id BETWEEN 1915 AND 2150
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
