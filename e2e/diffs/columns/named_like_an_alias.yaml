# Connectors give columns names like these. No alias of the command's queries may hide one.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number AS __key, number AS __bucket, number AS __sorted FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number + (number = 3) AS __key, number AS __bucket, number AS __sorted FROM numbers(10);
    CREATE TABLE c ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number AS __our_key FROM numbers(10);
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
- diff: $db.a $db.c
  exit: 3
  says: [__our_key, rename]
