# Without a key that both sides have, a changed row is a missing one and a new one.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number % 2 AS site, 1 AS amount FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY site AS SELECT id, site, amount + (id = 3) AS amount FROM a;
    CREATE TABLE c ENGINE = MergeTree ORDER BY site AS SELECT * FROM a;
- {diff: $db.a $db.b, exit: 1, counts: [1, 1, 0], table: {key: []}, says: [--key]}
- {diff: "$db.a $db.b --key site,id", exit: 1, counts: [0, 0, 1], table: {key: [site, id]}}
# The key need not be unique.
- {diff: $db.c $db.b, exit: 1, counts: [0, 0, 1], table: {key: [site], changedColumns: {amount: 1, id: null}}}
- {diff: $db.a $db.b --allow-new-rows, exit: 1}
