# From 26.2 a server ignores insert_deduplicate = 0, and views drop equal blocks too.
source: Replicas
layout: Engine
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE counts $on (events UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW to_counts $on TO counts AS SELECT count() AS events FROM events;
      INSERT INTO events VALUES (1)
  - run: import $db --finish --yes
    refuses: [[insert_deduplicate = 0, events, "deduplicate_insert = 'backward_compatible_choice'", --accept Deduplication]]
  - run: import $db --dry-run --accept Deduplication
  # The remedy, for the author and for the application.
  - new: |
      ALTER USER $author SETTINGS deduplicate_insert = 'backward_compatible_choice'
  - run: import $db --dry-run
    refuses: [[async_insert = '0', --accept RepeatedInserts], [the insert of a view, --accept Deduplication]]
  - new: |
      ALTER USER $author SETTINGS deduplicate_insert = 'backward_compatible_choice', async_insert = 0, deduplicate_blocks_in_dependent_materialized_views = 0
  - run: import $db --finish --yes
  - old: |
      INSERT INTO events SETTINGS insert_deduplicate = 0 VALUES (2);
      INSERT INTO events SETTINGS insert_deduplicate = 0 VALUES (2)
  - new: |
      INSERT INTO events SETTINGS insert_deduplicate = 0, deduplicate_insert = 'backward_compatible_choice', async_insert = 0 VALUES (2);
      INSERT INTO events SETTINGS insert_deduplicate = 0, deduplicate_insert = 'backward_compatible_choice', async_insert = 0 VALUES (2)
  - same: [SELECT * FROM events, SELECT * FROM counts]
