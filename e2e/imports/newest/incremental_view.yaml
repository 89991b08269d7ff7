# Such a view reads only the blocks after its last one, and a new view has none.
source: Engine
layout: Engine
steps:
  - old: &tables |
      CREATE TABLE clicks (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1,
        add_minmax_index_for_block_number_column = 1, add_minmax_index_for_block_offset_column = 1, part_minmax_index_columns = 'with_block_number_offset';
      CREATE TABLE seen (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW tail REFRESH EVERY 10 YEAR APPEND INCREMENTAL TO seen EMPTY AS SELECT id FROM clicks
  - old: &refresh |
      INSERT INTO clicks SELECT number + (SELECT count() FROM clicks) FROM numbers(3);
      SYSTEM REFRESH VIEW tail;
      SYSTEM WAIT VIEW tail
  - old: SYSTEM STOP VIEWS
  - run: import $db --finish --yes
    refuses: [[tail, APPEND INCREMENTAL, --skip tail, --skip seen]]
  # The application's migrations have created it.
  - new: *tables
  - run: import $db --dry-run --skip tail
    refuses: [[tail reads clicks, Drop that view]]
  - new: |
      DROP VIEW tail;
      INSERT INTO seen VALUES (0)
  - run: import $db --dry-run --skip seen
    refuses: [[tail, APPEND INCREMENTAL]]
  - new: TRUNCATE TABLE seen
  - run: import $db --finish --yes --skip seen
  - old: SYSTEM START VIEWS
  - old: *refresh
  - new: *refresh
  - same: [SELECT * FROM clicks, SELECT * FROM seen]
