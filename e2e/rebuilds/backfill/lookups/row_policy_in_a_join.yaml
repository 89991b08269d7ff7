# A row policy hides rows of a table that the view joins. The target is new, so no comparison with it can show the missing rows.
# proves: Y-1, Y-12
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
      CREATE ROW POLICY half ON sites USING site < 4 TO {db}_rebuilder;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["row policy"]}
  - sql: CREATE ROW POLICY exempt ON sites USING 1 TO {db}_rebuilder
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT s.owner AS owner, count() AS views FROM raw AS e JOIN sites AS s ON e.site = s.site GROUP BY owner
