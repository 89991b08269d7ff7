steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: ALTER TABLE events ADD COLUMN twice UInt64 DEFAULT id * 2}]}]
    errors: [[events]]
  - new_each: SELECT count() FROM events
    gives: 0
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: CREATE TABLE added ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id}]}]
    errors: [[added]]
  - run: import $db --finish --yes
