steps:
  - old: CREATE TABLE events ENGINE = MergeTree PARTITION BY id % 8 ORDER BY id AS SELECT number AS id FROM numbers(800)
  - run: import $db --finish --yes
    meanwhile:
      - at: now
        steps:
          - {run: import $db, exit: [0, 1, 3]}
    exit: [0, 1, 3]
  - new_each: SELECT count() IN (0, 800) FROM events
    gives: 1
  - run: import $db --finish --yes
