# 25.8 has no such view, and gets the rows that it has appended.
source: Engine
steps:
  - old: |
      CREATE TABLE clicks (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1,
        add_minmax_index_for_block_number_column = 1, add_minmax_index_for_block_offset_column = 1, part_minmax_index_columns = 'with_block_number_offset';
      CREATE TABLE seen (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW tail REFRESH EVERY 10 YEAR APPEND INCREMENTAL TO seen EMPTY AS SELECT id FROM clicks;
      INSERT INTO clicks VALUES (1);
      SYSTEM REFRESH VIEW tail;
      SYSTEM WAIT VIEW tail;
      SYSTEM STOP VIEWS
  - run: import $db --dry-run --skip clicks
    refuses: [[tail, APPEND INCREMENTAL, --skip tail]]
  - run: import $db --finish --yes --skip clicks --skip tail
    tables: {seen: {state: Published, rows: 1}}
