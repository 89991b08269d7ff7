# The first replica gets block 1 after it was compared with the blocks 0 and 2.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (0);
      SYSTEM STOP FETCHES events
  - old_2: INSERT INTO events VALUES (1)
  - old: INSERT INTO events VALUES (2)
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[events]]
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: SYSTEM START FETCHES events}]}]
  - new_each: SELECT count() FROM events
    gives: 3
