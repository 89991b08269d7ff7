# The patches of each partition have block numbers of their own, which begin with 0.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64, amount UInt8) ENGINE = $RMergeTree PARTITION BY id % 2 ORDER BY id
        SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      INSERT INTO events SELECT number, 1 FROM numbers(10);
      UPDATE events SET amount = 2 WHERE id = 2 SETTINGS allow_experimental_lightweight_update = 1
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old_2: UPDATE events SET amount = 3 WHERE id = 3 SETTINGS allow_experimental_lightweight_update = 1
  - new_each: SELECT sum(amount) FROM events
    gives: 13
