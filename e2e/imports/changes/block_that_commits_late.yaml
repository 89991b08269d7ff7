# The first replica gets block 1 after it was compared with the blocks 0 and 2.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (0)
  - run: import $db --finish --yes
    meanwhile:
      - at: {before_new: [CREATE TABLE]}
        steps:
          - old: SYSTEM STOP FETCHES events
          - old_2: INSERT INTO events VALUES (1)
          - old: INSERT INTO events VALUES (2)
      - at: {before_new: [RENAME TABLE]}
        steps: [{old: SYSTEM START FETCHES events}]
  - new_each: SELECT count() FROM events
    gives: 3
