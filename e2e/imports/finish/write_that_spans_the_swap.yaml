# Both INSERTs begin before the swap and end after the command, so their old tables are still empty when it would drop them.
steps:
  - cluster: {targetWrites: Allow}
  - old: |
      CREATE TABLE slow ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE queued ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE quiet ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - new_2: CREATE TABLE gate (key UInt64, is_open UInt8) ENGINE = Join(ANY, LEFT, key)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - at: submitted
        steps:
          - new_2: |
              INSERT INTO slow SELECT 100 FROM numbers(3000) WHERE joinGet('gate', 'is_open', toUInt64(number * sleepEachRow(0.1))) LIMIT 1 SETTINGS max_block_size = 1
            background: true
          - new_2: SELECT count() FROM system.processes WHERE query_kind = 'Insert' AND current_database = '$db' AND read_rows > 0
            eventually: 1
          - new_2: |
              INSERT INTO queued SETTINGS async_insert = 1, wait_for_async_insert = 0, async_insert_use_adaptive_busy_timeout = 0, async_insert_busy_timeout_ms = 300000 VALUES (200)
          - operator_runs: true
    errors: [[writes to slow, slow__retired_, run the command again], [queued has asynchronous inserts, queued__retired_]]
    never: [quiet__retired_]
  - new_2: |
      INSERT INTO gate VALUES (0, 1);
      SYSTEM FLUSH ASYNC INSERT QUEUE
  # The server fails a queued insert whose table was exchanged, so the command can only report that one.
  - new_2: SELECT sum(id) FROM merge('$db', '^slow__retired_')
    eventually: 100
  - run: import $db --finish --yes
    errors: [[slow got rows on the new cluster]]
  - remedy: RENAME TABLE
  - run: import $db --finish --yes
  - new_2: SELECT id FROM slow_late
    gives: 100
