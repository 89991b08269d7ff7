# Each table has one partition of 40 MB, with the default threshold. No row is copied twice.
steps:
  - old: |
      CREATE TABLE events (id UInt64, text String) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE users (id UInt64, text String) ENGINE = ReplacingMergeTree ORDER BY id;
      INSERT INTO events SELECT number, repeat(toString(number % 10), 2000) FROM numbers(20000);
      INSERT INTO users SELECT * FROM events
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: {before_new: [RENAME TABLE]}
        steps: [{old: "INSERT INTO events SELECT 20000 + number, 'later' FROM numbers(1000)"}]
      - at: asked
        steps:
          # The rounds go on while the writers are being stopped.
          - old: INSERT INTO users SELECT number, 'later' FROM numbers(1000)
          - new_each: SELECT sum(total_rows) FROM system.tables WHERE database = '$db' AND startsWith(name, 'users__pub__import_')
            eventually: 1000
    tables:
      events: {copiedRows: 21000, copiedRowsInPause: 0}
      users: {copiedRows: 21000, copiedRowsInPause: 0}
    says: [The writers would stop for about]
    diff: true
