# The server fails a queued insert whose table was exchanged, and its client has not waited to learn that.
steps:
  - cluster: {targetWrites: Allow}
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - run: import $db
  - new_2: |
      INSERT INTO events SETTINGS async_insert = 1, wait_for_async_insert = 0, async_insert_use_adaptive_busy_timeout = 0, async_insert_busy_timeout_ms = 300000 VALUES (200)
  - run: import $db --finish --yes
    errors: [[events has asynchronous inserts, Nothing was published]]
  - new_2: SYSTEM FLUSH ASYNC INSERT QUEUE
  - new_each: SELECT id FROM events
    eventually: 200
