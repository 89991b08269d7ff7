# The last insert wins, and the parts have not merged.
steps:
  - old: |
      CREATE TABLE names (id UInt64, turn UInt64) ENGINE = ReplacingMergeTree ORDER BY id;
      CREATE TABLE ties (id UInt64, turn UInt64, version UInt8) ENGINE = ReplacingMergeTree(version) ORDER BY id;
      SYSTEM STOP MERGES names;
      SYSTEM STOP MERGES ties;
      INSERT INTO names SELECT number % 20000, intDiv(number, 20000) FROM numbers(240000) SETTINGS max_block_size = 20000, min_insert_block_size_rows = 1;
      INSERT INTO ties SELECT number % 20000, intDiv(number, 20000), 1 FROM numbers(240000) SETTINGS max_block_size = 20000, min_insert_block_size_rows = 1;
      ALTER USER $reader SETTINGS readonly = 2, max_threads = 8, merge_tree_min_rows_for_concurrent_read = 1, merge_tree_min_bytes_for_concurrent_read = 1
  - new_each: ALTER USER $author SETTINGS max_threads = 8, max_insert_threads = 4
  - run: import $db --finish --yes
  - new_each: SELECT min(turn) FROM names FINAL
    gives: 11
