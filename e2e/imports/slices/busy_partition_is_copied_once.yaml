steps:
  - old: |
      CREATE TABLE events (id UInt64, n UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO events SELECT number, 1 FROM numbers(1000)
  - run: import $db --slice-bytes 100
    meanwhile:
      - at: {after_new: [INSERT INTO]}
        steps:
          - old: |
              INSERT INTO events VALUES (2000, 1);
              OPTIMIZE TABLE events FINAL
    tables: {events: {copiedRows: 1000}}
  - run: import $db --cancel
  - new_each: SHOW TABLES
    gives: events
