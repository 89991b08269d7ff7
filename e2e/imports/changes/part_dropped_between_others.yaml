# The partition keeps its lowest and its highest block number.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      INSERT INTO events VALUES (1);
      INSERT INTO events VALUES (2);
      INSERT INTO events VALUES (3)
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: ALTER TABLE events DROP PART 'all_2_2_0'}]}]
