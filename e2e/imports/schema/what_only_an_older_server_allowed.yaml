# The run works, or the dry run says why not.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE totals (id UInt8) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW wider TO totals AS SELECT id, 2 AS unused FROM events;
      CREATE TABLE keyed (latest SimpleAggregateFunction(max, UInt8)) ENGINE = AggregatingMergeTree ORDER BY latest COMMENT 'a query setting follows' SETTINGS allow_suspicious_primary_key = 1;
      INSERT INTO keyed VALUES (1);
      CREATE TABLE checked ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      ALTER TABLE checked ADD CONSTRAINT large CHECK id > 5;
      CREATE TABLE shadowed ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 'a' AS _part;
      CREATE USER $db_owner;
      CREATE VIEW owned DEFINER = $db_owner SQL SECURITY DEFINER AS SELECT 1 AS id
  - run: import $db --dry-run
    refuses: [[checked, constraint large], [shadowed, _part], [lacks the user $db_owner, owned]]
  - new_each: CREATE USER $db_owner
  - run: import $db --dry-run
    refuses: [[needs SET DEFINER, owned]]
  - new_each: GRANT SET DEFINER ON $db_owner TO $author
  - new: CREATE TABLE checked $on (id UInt8) ENGINE = $RMergeTree ORDER BY id
  - run: import $db --finish --yes --skip shadowed
  - old: INSERT INTO events VALUES (2)
  - new: INSERT INTO events VALUES (2)
  - same: [SELECT * FROM totals]
