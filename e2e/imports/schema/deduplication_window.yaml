# A plain table stores a repeated insert again, unless it has a window.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE retried (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS non_replicated_deduplication_window = 100;
      INSERT INTO events VALUES (1);
      INSERT INTO retried VALUES (1)
  - run: import $db --finish --yes
  - old: &twice |
      INSERT INTO events VALUES (2);
      INSERT INTO events VALUES (2);
      INSERT INTO retried VALUES (2);
      INSERT INTO retried VALUES (2)
  - new: *twice
  - same: [SELECT * FROM events, SELECT * FROM retried]
