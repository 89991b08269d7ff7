# It may have rows that the first one lacks.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1)
  - run: import $db --finish --stop-writers $ask --wait 2s
    meanwhile: [{at: asked, steps: [{kill: old_2}]}]
    exit: [3]
  - new_each: SELECT count() FROM events
    gives: 0
  - restart: old_2
  - run: import $db --finish --yes
