steps:
  - old: |
      CREATE TABLE users (id UInt64, version UInt8, is_deleted UInt8) ENGINE = ReplacingMergeTree(version, is_deleted) ORDER BY id;
      INSERT INTO users SELECT number, 2, number % 2 FROM numbers(20000);
      DELETE FROM users WHERE id = 4;
      ALTER USER $reader SETTINGS readonly = 2, max_block_size = 100, max_rows_to_read = 10000, read_overflow_mode = 'break'
  - run: import $db --finish --yes
    errors: [[users, TOO_MANY_ROWS]]
  - old: ALTER USER $reader SETTINGS readonly = 2, final = 1, limit = 7, apply_deleted_mask = 0
  - new_each: ALTER USER $author SETTINGS final = 1, limit = 7, async_insert = 1, wait_for_async_insert = 0
  - run: import $db --finish --yes
  - same: [SELECT * FROM users]
