# A table that cannot be compared prevents 0, and does not hide another table's difference.
- sql: |
    CREATE DATABASE $db_copy;
    GRANT SELECT ON $db_copy.* TO $db;
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE b ENGINE = MergeTree ORDER BY site AS SELECT 1 AS site, 1 AS loaded;
    CREATE TABLE $db_copy.b ENGINE = MergeTree ORDER BY site AS SELECT 1 AS site, 2 AS loaded;
- {diff: $db $db_copy --ignore-column loaded, exit: 0}
- {diff: $db $db_copy --where "id = 1", exit: 3, json: {tables: [{verdict: Equal}, {verdict: CouldNotTell}]}}
- {diff: $db $db_copy --where "site = 1", exit: 1, json: {tables: [{verdict: CouldNotTell}, {verdict: Different}]}}
