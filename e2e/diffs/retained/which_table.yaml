- sql: |
    CREATE TABLE my_t ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE myxt__retired_0000000000000000 AS my_t;
    CREATE TABLE my_t2__retired_0000000000000000 AS my_t;
- {diff: $db.my_t --retained, exit: 3, says: [my_t]}
- sql: CREATE TABLE my_t__retired_1111111111111111 ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
- {diff: $db.my_t --retained, exit: 0}
- sql: CREATE TABLE my_t__retired_2222222222222222 ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
- {diff: $db.my_t --retained, exit: 3, says: [my_t__retired_1111111111111111, my_t__retired_2222222222222222]}
- {diff: $db.my_t__retired_2222222222222222 $db.my_t, exit: 0}
