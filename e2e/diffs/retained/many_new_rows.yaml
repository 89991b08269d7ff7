# One lost row must be found among more new rows than the command examines one by one.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(100000);
    CREATE TABLE t ENGINE = MergeTree ORDER BY (amount, id) AS SELECT number AS id, 1 AS amount FROM numbers(300000);
- {diff: $db.t --retained, exit: 1, table: {onlyLeft: 0, left: {table: $db.t__retired_0123456789abcdef}}}
- {diff: $db.t --retained --allow-new-rows, exit: 0, counts: [0, 0, 0], table: {newRows: 200000}}
- sql: DELETE FROM t WHERE id = 4321
- {diff: $db.t --retained --allow-new-rows, exit: 1, table: {onlyLeft: 1}, says: ["4321"]}
