steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE quiet ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  # It writes during the last copy, so nothing is published.
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{old: INSERT INTO events VALUES (10)}]}
      - {at: {after_new: [INSERT INTO]}, steps: [{old: INSERT INTO events VALUES (11)}]}
    errors: [[events]]
  - new_each: SELECT (SELECT count() FROM events), (SELECT count() FROM quiet)
    gives: 0 0
  # It writes during the publications.
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - {at: asked, steps: [{operator_runs: false}]}
      - {at: submitted, steps: [{old: INSERT INTO events VALUES (12)}, {operator_runs: true}]}
    errors: [[events, --replace]]
  - run: import $db --finish --yes --replace events
    tables: {events: {state: Published, rows: 13}, quiet: {state: AlreadyThere}}
