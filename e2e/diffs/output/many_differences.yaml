- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(100000);
    CREATE TABLE thousand ENGINE = MergeTree ORDER BY id AS SELECT id, amount + (id < 1000) AS amount FROM a;
    CREATE TABLE every ENGINE = MergeTree ORDER BY id AS SELECT id, 2 AS amount FROM a;
    CREATE TABLE empty AS a;
    CREATE TABLE empty_too AS a;
- {diff: $db.a $db.thousand, exit: 1, counts: [0, 0, 1000]}
- {diff: $db.a $db.every, exit: 1, table: {atLeast: true, onlyLeft: 0, onlyRight: 0}, says: [at least]}
- {diff: $db.a $db.empty, exit: 1, table: {left: {rows: 100000}, right: {rows: 0}, onlyRight: 0, changed: 0}}
- {diff: $db.empty $db.empty_too, exit: 0}
