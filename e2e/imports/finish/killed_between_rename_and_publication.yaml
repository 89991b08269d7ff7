steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --yes
    meanwhile: [{at: {after_new: [RENAME TABLE]}, then: kill}]
    exit: [null]
  - run: import $db --finish --yes
