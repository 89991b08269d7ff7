# The release has submitted its publication. Today's command knows that the live rows are the source's.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --stop-writers $ask
    released: true
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - {at: submitted, then: kill}
    exit: [null]
  - operator_runs: true
  - new_each: SELECT count() FROM events
    eventually: 10
  - run: import $db --finish --yes
    json: {result: Finished}
