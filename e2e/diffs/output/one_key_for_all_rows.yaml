# All rows share the sorting key, so the key cannot narrow down the one that differs.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY site AS SELECT 1 AS site, number AS id, 1 AS amount FROM numbers(300000);
    CREATE TABLE b ENGINE = MergeTree ORDER BY site AS SELECT site, id, amount + (id = 123456) AS amount FROM a;
- {diff: $db.a $db.b, exit: 1, counts: [0, 0, 1], says: ["123456"]}
