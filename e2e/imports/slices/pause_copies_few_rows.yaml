# Each table has one partition of 40 MB, with the default threshold. The pause copies 0.2% of the rows.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64, text String) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE users $on (id UInt64, text String) ENGINE = $RReplacingMergeTree ORDER BY id;
      INSERT INTO events SELECT number, repeat(toString(number % 10), 2000) FROM numbers(20000);
      INSERT INTO users SELECT * FROM events
  - run: import $db --finish --stop-writers true
    meanwhile:
      # After the planning, the first look for writers begins the pause.
      - at: {before_new: [RENAME TABLE]}
      - at: {before_old: [system.asynchronous_inserts]}
        steps:
          - old: INSERT INTO events SELECT 20000 + number, 'late' FROM numbers(40)
          - old_2: INSERT INTO users SELECT number, 'late' FROM numbers(40)
    tables:
      events: {copiedRows: 20040, copiedRowsInPause: 40}
      users: {copiedRows: 20040, copiedRowsInPause: 40}
