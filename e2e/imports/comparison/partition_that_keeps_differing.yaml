steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --yes
    meanwhile:
      - &spoil {at: {after_new: [INSERT INTO]}, steps: [{new: INSERT INTO events__pub__import SELECT 100 + rand()}]}
      - *spoil
    errors: [[events, diff]]
  - new_each: SELECT count() FROM events
    gives: 0
  - run: import $db --finish --yes
