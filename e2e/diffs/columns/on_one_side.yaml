# A column that only one side has is a difference, and the other columns are still compared.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number AS amount, 'x' AS old FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number + (number = 3) AS amount, 'x' AS new FROM numbers(10);
    CREATE TABLE unrelated ENGINE = MergeTree ORDER BY name AS SELECT 'x' AS name;
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table: {left: {ownColumns: [old]}, right: {ownColumns: [new]}}
- diff: $db.a $db.b --where "id != 3" --allow-new-rows
  exit: 1
  counts: [0, 0, 0]
  says: [old, new]
- diff: $db.a $db.b --where "id != 3" --ignore-column old --ignore-column new
  exit: 0
- diff: $db.a $db.unrelated
  exit: 1
