# The operator does not refuse this write, so the row leaves with the old table.
steps:
  - cluster: {targetWrites: Allow}
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE quiet ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - run: import $db --finish --stop-writers $ask --retain 0s
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - at: submitted
        steps:
          # Only the replica that the URL does not name has the row.
          - new: SYSTEM STOP FETCHES events
          - new_2: INSERT INTO events VALUES (100)
          - operator_runs: true
    errors: [[events got rows on the new cluster, events__retired_, RENAME TABLE]]
    never: [quiet__retired_]
  - new_each: SELECT splitByString('__', name)[1] FROM system.tables WHERE database = '$db' AND name LIKE '%retired%'
    gives: events
  - run: import $db --finish --yes
    refuses: [[events got rows on the new cluster]]
  - remedy: RENAME TABLE
  - run: import $db --finish --yes
    tables: {events: {state: AlreadyThere}}
  - new_2: SELECT id FROM events_late
    gives: 100
