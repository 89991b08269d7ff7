# A profile can show the rows of a lightweight DELETE again.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT * FROM a;
    DELETE FROM b WHERE id = 3;
    ALTER USER $db SETTINGS readonly = 2, apply_deleted_mask = 0;
- diff: $db.a $db.b
  exit: 1
  counts: [1, 0, 0]
