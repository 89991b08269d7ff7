# A row policy on the joined table comes after the survey, and the user removes it once the status names it.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64, site UInt64) ENGINE = MergeTree ORDER BY site;
      CREATE TABLE target (owner UInt64, views UInt64) ENGINE = SummingMergeTree ORDER BY owner;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE sites (site UInt64, owner UInt64) ENGINE = MergeTree ORDER BY site;
      INSERT INTO sites SELECT number, number % 2 FROM numbers(8);
      INSERT INTO raw SELECT number, number % 10 FROM numbers(1000);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT s.owner AS owner, count() AS views FROM raw AS e JOIN sites AS s ON e.site = s.site GROUP BY owner;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 400}
  - expect:
      status: Blocked
      error: ["row policy"]
      meanwhile:
        afterChunk: 1
        sql: CREATE ROW POLICY half ON sites USING site < 4 TO {db}_rebuilder
  - sql: DROP ROW POLICY half ON sites
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT s.owner AS owner, count() AS views FROM raw AS e JOIN sites AS s ON e.site = s.site GROUP BY owner
