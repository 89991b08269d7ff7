# dbt names a staging model SOURCE__ENTITY, so a user's table may have one of our infixes.
- sql: |
    CREATE DATABASE $db_copy;
    GRANT SELECT ON $db_copy.* TO $db;
    CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE events__pub_next AS events;
    CREATE TABLE stg_ads__pub_revenue ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE stg_erp__part_numbers ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE stg_hr__retired_employees ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.stg_ads__pub_revenue AS events;
    CREATE TABLE $db_copy.stg_erp__part_numbers AS events;
    CREATE TABLE $db_copy.stg_hr__retired_employees AS events;
- diff: $db $db_copy
  exit: 1
  json:
    tables: [{verdict: Equal}, {onlyLeft: 1}, {onlyLeft: 1}, {onlyLeft: 1}]
  says: [events__pub_next]
