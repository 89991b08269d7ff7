# The command names the setting that is in its way.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 'x' AS salary FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, 'y' AS salary FROM a;
    ALTER USER $db SETTINGS readonly = 1;
- diff: $db.a $db.b
  exit: 3
  says: [readonly]
- sql: ALTER USER $db SETTINGS readonly = 2, limit = 1 CONST
- diff: $db.a $db.b
  exit: 3
  says: [limit]
