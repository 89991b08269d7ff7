# The inner tables of the views have other names in each database. Our own tables are skipped, and what stores no rows is listed.
- sql: |
    CREATE DATABASE $db_restored;
    GRANT SELECT ON $db_restored.* TO $db;
    CREATE TABLE events (site UInt8) ENGINE = MergeTree ORDER BY site;
    CREATE TABLE $db_restored.events AS events;
    CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree ORDER BY site AS SELECT site, count() AS hits FROM events GROUP BY site;
    CREATE MATERIALIZED VIEW $db_restored.totals ENGINE = SummingMergeTree ORDER BY site AS SELECT site, count() AS hits FROM $db_restored.events GROUP BY site;
    INSERT INTO events VALUES (1), (1), (2);
    INSERT INTO $db_restored.events VALUES (1), (2);
    INSERT INTO $db_restored.events VALUES (1);
    CREATE TABLE notes ENGINE = Log AS SELECT 'x' AS note;
    CREATE TABLE $db_restored.notes ENGINE = Memory AS SELECT 'x' AS note;
    CREATE VIEW failing AS SELECT throwIf(site > 0) AS never FROM events;
    CREATE VIEW $db_restored.failing AS SELECT throwIf(site > 0) AS never FROM events;
    CREATE TABLE intake (site UInt8) ENGINE = Null;
    CREATE TABLE $db_restored.intake AS intake;
    CREATE TABLE events__retired_0123456789abcdef AS events;
    CREATE TABLE $db_restored.events__pub_next AS events;
- diff: $db $db_restored
  exit: 0
  json:
    tables: [{left: {table: $db.events, rows: 3}}, {left: {table: $db.notes, rows: 1}}, {left: {rows: 2}}]
  says: [failing, intake, totals]
- diff: $db.totals $db_restored.totals
  exit: 0
- sql: |
    INSERT INTO $db_restored.totals VALUES (2, 1);
    CREATE TABLE users AS events;
- diff: $db $db_restored
  exit: 1
  json:
    tables: [{verdict: Equal}, {verdict: Equal}, {changed: 1}, {verdict: Different, right: {missing: true}}]
