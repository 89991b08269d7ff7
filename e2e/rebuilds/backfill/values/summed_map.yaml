# One entry of a map that merges add up has had a correction. The other key has only unmerged rows.
# proves: Y-13
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE raw (site UInt32, code UInt16) ENGINE = MergeTree ORDER BY site;
      CREATE TABLE target (site UInt32, codesMap Nested(code UInt16, hits Int64)) ENGINE = SummingMergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT site, [code] AS `codesMap.code`, [toInt64(1)] AS `codesMap.hits` FROM raw;
      SYSTEM STOP MERGES target;
      INSERT INTO raw VALUES (1, 404), (1, 200), (2, 500);
      INSERT INTO raw VALUES (1, 200), (2, 200), (2, 500);
      INSERT INTO target VALUES (1, [200], [-1]);
  - settings: {}
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["stored values would change (1 key)"]}
