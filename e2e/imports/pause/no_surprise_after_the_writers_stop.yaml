# A run that asks to stop the writers fails this case, unless a step expects it.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE nowhere (id UInt64) ENGINE = Null;
      CREATE MATERIALIZED VIEW feed TO nowhere AS SELECT id FROM events
  - cluster: {accept: {dependents: null}}
  - run: import $db --finish --stop-writers $ask
    exit: [1, 4]
    errors: [[events, dependents]]
  - cluster: {access: [{approval: Required}]}
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, then: kill}]
    exit: [null]
    says: [approv]
  - cluster: {}
  - run: import $db --finish --stop-writers "exit 7"
    errors: [[--stop-writers]]
  - new_each: SELECT count() FROM events
    gives: 0
  - run: import $db --finish --stop-writers true
