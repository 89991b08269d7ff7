# The next run must not take the candidate for its working table.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - {at: submitted, then: kill}
    exit: [null]
  - old: ALTER TABLE events DROP PARTITION 0
  - {run: import $db --timeout 2s, exit: [2]}
  - operator_runs: true
  - new_each: SELECT count() FROM events
    eventually: 10
  - run: import $db --finish --yes
    errors: [[events, --replace]]
  - run: import $db --finish --yes --replace events
