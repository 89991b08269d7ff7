# The network holds one run's INSERT until another run has copied and compared the partition.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(100)
  - run: import $db
    meanwhile:
      - at: {before_new: [INSERT INTO]}
        steps:
          - {run: import $db --finish --yes, exit: [0, 1, 3]}
    exit: [0, 1, 3]
  - run: import $db --finish --yes
