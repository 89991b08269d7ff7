# That row must not be replaced unasked.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --yes
    meanwhile: [{at: {before_new: [RENAME TABLE]}, steps: [{new_2: INSERT INTO events VALUES (100)}]}]
    exit: [1, 4]
  - new_each: SELECT id FROM events
    eventually: 100
