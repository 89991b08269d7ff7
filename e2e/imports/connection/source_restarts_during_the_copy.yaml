steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --yes
    meanwhile:
      - {at: {before_new: [INSERT INTO]}, steps: [{kill: old}]}
      - {at: {before_new: [KILL QUERY]}, steps: [{restart: old}]}
    says: [Trying events again]
