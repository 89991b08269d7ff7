# A TTL lets merges lose rows, but those of a DEDUPLICATE must still be noticed.
steps:
  - old: |
      CREATE TABLE events (id UInt64, day Date DEFAULT today()) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 9 DAY;
      INSERT INTO events (id) VALUES (1), (1)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old: CREATE TABLE copied ENGINE = Null AS SELECT sleep(3) FROM events
            background: true
          - old: SELECT count() FROM system.processes WHERE query_kind = 'Create' AND current_database = '$db'
            eventually: 1
    says: [writes to events]
    errors: [[schema of the source has changed]]
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: OPTIMIZE TABLE events FINAL DEDUPLICATE}]}]
    tables: {events: {rows: 1}}
