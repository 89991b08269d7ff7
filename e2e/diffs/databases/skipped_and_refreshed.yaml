- since: "25.8"
- sql: |
    CREATE DATABASE $db_new;
    GRANT SELECT ON $db_new.* TO $db;
    CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_new.events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE ledger ENGINE = Log AS SELECT 1 AS id;
    CREATE MATERIALIZED VIEW latest REFRESH EVERY 1 YEAR ENGINE = MergeTree ORDER BY id AS SELECT id FROM events;
- diff: $db $db_new
  exit: 1
- diff: $db $db_new --skip ledger
  exit: 0
  says: ["replaces their rows: latest"]
- diff: $db $db_new --skip ledgr
  exit: 3
  says: ["no table ledgr"]
