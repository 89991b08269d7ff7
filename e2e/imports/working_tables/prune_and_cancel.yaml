steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE gone AS events
  - run: import $db
  - new: CREATE TABLE events__pub_abandoned $on AS events
  - run: prune --database $db --older-than 0s --dry-run
    says: [events__pub_abandoned]
    never: [__pub__import]
  - old: DROP TABLE gone
  - run: import $db --cancel
    json: {result: Cancelled}
    tables: {events: {state: Dropped}, gone: {state: Dropped}}
  - new_each: SHOW TABLES
    gives: events events__pub_abandoned gone
  - run: import $db --cancel
