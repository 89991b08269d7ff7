# A run that is killed after a view's last partition was published leaves its working table.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW counted ENGINE = SummingMergeTree ORDER BY id AS SELECT id, count() AS events FROM events GROUP BY id;
      INSERT INTO events VALUES (1)
  - run: import $db --finish --yes
  - new: CREATE TABLE counted__pub__import $on (id UInt64, events UInt64) ENGINE = ReplicatedSummingMergeTree ORDER BY id
  - run: import $db --finish --yes
  - same: ["SELECT name FROM system.tables WHERE database = '$db' AND NOT startsWith(name, '.')"]
