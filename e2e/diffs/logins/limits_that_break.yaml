# Each limit would end a read early, without an error. The command may lift it, or fail on it.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id SETTINGS index_granularity = 64 AS SELECT number AS id, 1 AS amount FROM numbers(5000);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id SETTINGS index_granularity = 64 AS SELECT id, amount + (id = 4990) AS amount FROM a;
    ALTER USER $db SETTINGS readonly = 2, max_block_size = 64, max_rows_to_read = 1000, read_overflow_mode = 'break';
- &found {diff: $db.a $db.b, exit: 1, or: 3, counts: [0, 0, 1], table: {left: {rows: 5000}}}
- sql: ALTER USER $db SETTINGS readonly = 2, max_block_size = 64, max_rows_to_read_leaf = 1000, read_overflow_mode_leaf = 'break'
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, max_block_size = 64, max_rows_to_group_by = 100, group_by_overflow_mode = 'any'
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, max_block_size = 64, max_result_rows = 100, result_overflow_mode = 'break'
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, max_block_size = 64, max_rows_to_read = 1000 CONST, read_overflow_mode = 'break' CONST
- *found
