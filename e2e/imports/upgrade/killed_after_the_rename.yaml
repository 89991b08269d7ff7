# The release has made a candidate of its working table. Today's command knows it by its name.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --yes
    released: true
    meanwhile: [{at: {after_new: [RENAME TABLE]}, then: kill}]
    exit: [null]
  - run: import $db --finish --yes
    tables: {events: {state: Published, copiedPartitions: 0}}
