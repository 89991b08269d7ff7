# The application sees the DELETE at once, and no part has it yet.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events SELECT number FROM numbers(10)
  - old_each: SYSTEM STOP MERGES events
  - run: import $db --finish --stop-writers $ask --wait 2s
    meanwhile: [{at: asked, steps: [{old: ALTER TABLE events DELETE WHERE id = 3}]}]
    exit: [1, 3]
    errors: [[events, mutation]]
  - old_each: SYSTEM START MERGES events
  - run: import $db --finish --yes
  - new_each: SELECT count() FROM events
    gives: 9
