steps:
  - old: CREATE TABLE events ENGINE = MergeTree PARTITION BY id % 5 ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(100)
  - run: import $db
    meanwhile: [{at: {after_new: [INSERT INTO]}, then: interrupt}]
    exit: [3]
  - run: import $db
  - run: import $db
    tables: {events: {copiedPartitions: 0, comparedPartitions: 5}}
  - new: |
      ALTER TABLE events__pub__import DROP PARTITION 0;
      ALTER TABLE events__pub__import UPDATE amount = 2 WHERE id = 1 SETTINGS mutations_sync = 2
  - old: ALTER TABLE events DROP PARTITION 2
  - run: import $db --finish --yes
    tables: {events: {rows: 80, partitions: 4, copiedPartitions: 2}}
