source: Replicas
steps:
  - old: |
      CREATE TABLE slow $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE queued $on AS slow
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old_2: INSERT INTO slow SELECT sleep(3)
            background: true
          - old_2: SELECT count() FROM system.processes WHERE query_kind = 'Insert' AND current_database = '$db'
            eventually: 1
          - old_2: |
              INSERT INTO queued SETTINGS async_insert = 1, wait_for_async_insert = 0, async_insert_use_adaptive_busy_timeout = 0, async_insert_busy_timeout_ms = 5000 VALUES (1)
    tables: {slow: {rows: 1}, queued: {rows: 1}}
