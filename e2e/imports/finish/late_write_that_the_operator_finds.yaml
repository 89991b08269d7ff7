# The target is empty but was written to before, so its publication has discardWrites, and does not wait for the running INSERT.
# That INSERT ends after the swap. The publication fails with LATE_WRITES, and the next run knows that the table is published.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db
  - new: |
      INSERT INTO events VALUES (99);
      TRUNCATE TABLE events SETTINGS alter_sync = 2
  - new_2: CREATE TABLE gate (key UInt64, is_open UInt8) ENGINE = Join(ANY, LEFT, key)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - at: submitted
        steps:
          - new_2: |
              INSERT INTO events SELECT 100 FROM numbers(3000) WHERE joinGet('gate', 'is_open', toUInt64(number * sleepEachRow(0.1))) LIMIT 1 SETTINGS max_block_size = 1
            background: true
          - new_2: SELECT count() FROM system.processes WHERE query_kind = 'Insert' AND current_database = '$db' AND read_rows > 0
            eventually: 1
          - operator_runs: true
          - new_each: SELECT count() FROM events
            eventually: 10
          - new_2: INSERT INTO gate VALUES (0, 1)
    errors: [[events got rows on the new cluster, events__retired_, RENAME TABLE]]
    tables: {events: {state: Published}}
  - remedy: RENAME TABLE
  - run: import $db --finish --yes
    tables: {events: {state: AlreadyThere}}
  - new_2: SELECT id FROM events_late
    gives: 100
