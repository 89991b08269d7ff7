# The target is empty but was written to before, so its publication has discardWrites, which waives a write before the last check.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db
  - new: |
      INSERT INTO events VALUES (99);
      TRUNCATE TABLE events SETTINGS alter_sync = 2
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - {at: submitted, steps: [{new_2: INSERT INTO events VALUES (100)}], then: kill}
    exit: [null]
  - operator_runs: true
  - run: import $db --finish --yes
    errors: [[events got rows on the new cluster, events__retired_]]
  - new_each: SELECT id FROM merge('^events__retired_')
    eventually: 100
  - remedy: DROP TABLE
  - run: import $db --finish --yes
