# A second import, whose INSERT was held, changes a working table that the first has compared.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(100)
  - run: import $db --finish --yes
    meanwhile:
      - at: {before_new: [RENAME TABLE]}
        steps:
          - new: INSERT INTO events__pub__import SELECT number FROM numbers(50)
    tables: {events: {state: Published, copiedPartitions: 2}}
