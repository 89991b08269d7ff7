# The login sees only one table of each database, and the hidden ones differ.
- sql: |
    CREATE DATABASE $db_copy;
    CREATE TABLE orders ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE salaries ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.orders ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.salaries ENGINE = MergeTree ORDER BY id AS SELECT 2 AS id;
    REVOKE SELECT ON $db.* FROM $db;
    GRANT SELECT ON $db.orders TO $db;
    GRANT SELECT ON $db_copy.orders TO $db;
- diff: $db $db_copy
  exit: 3
