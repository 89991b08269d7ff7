# No run may ask to stop the writers.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1);
      ALTER TABLE events DELETE WHERE throwIf(id = 1, 'a value')
  - old: SELECT count() FROM system.mutations WHERE database = '$db' AND latest_fail_reason != ''
    eventually: 1
  - run: import $db --dry-run
    refuses: [[mutation, of events keeps failing, KILL MUTATION]]
    never: [a value]
  - old: |
      KILL MUTATION WHERE database = '$db' SYNC;
      SYSTEM STOP MERGES events;
      ALTER TABLE events DELETE WHERE id = 7
  - run: import $db --finish --stop-writers $ask --wait 1s
    errors: [[mutation, has not ended]]
  - old: |
      SYSTEM START MERGES events;
      SYSTEM STOP FETCHES events
  - old_2: INSERT INTO events VALUES (2)
  - run: import $db --dry-run --wait 1s
    refuses: [[on the source, has not fetched all rows of events]]
  - old: SYSTEM START FETCHES events
  - run: import $db --finish --yes
    tables: {events: {rows: 2}}
