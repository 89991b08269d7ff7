# Each profile would hide the one changed row, or invent a difference.
- sql: |
    CREATE TABLE a (id UInt64, amount UInt32, version UInt8) ENGINE = ReplacingMergeTree(version) PARTITION BY version ORDER BY id SETTINGS index_granularity = 64;
    INSERT INTO a SELECT number, 1, 2 FROM numbers(5000);
    INSERT INTO a SELECT number, 0, 1 FROM numbers(100);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, amount + (id = 4990) AS amount, version FROM a FINAL;
    ALTER USER $db SETTINGS readonly = 2, final = 1;
- diff: $db.a $db.b --no-final
  exit: 1
  counts: [100, 0, 1]
- sql: ALTER USER $db SETTINGS readonly = 2, limit = 1, offset = 1
- &found {diff: $db.a $db.b, exit: 1, counts: [0, 0, 1], table: {left: {rows: 5000}}}
- sql: |
    ALTER USER $db SETTINGS readonly = 2, additional_table_filters = '{''$db.a'': ''id < 9'', ''$db.b'': ''id < 9''}';
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, additional_result_filter = '0'
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, do_not_merge_across_partitions_select_final = 1
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, use_query_cache = 1, extremes = 1, prefer_column_name_to_alias = 1, aggregate_functions_null_for_empty = 1,
    empty_result_for_aggregation_by_empty_set = 1, join_use_nulls = 1, transform_null_in = 1, cast_keep_nullable = 1, group_by_use_nulls = 1,
    session_timezone = 'Asia/Tokyo', output_format_json_quote_64bit_integers = 0, max_block_size = 100
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, allow_experimental_analyzer = 0
- *found
- sql: ALTER USER $db SETTINGS readonly = 2, compatibility = '22.3'
- *found
