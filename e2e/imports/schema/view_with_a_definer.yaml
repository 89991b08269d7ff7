# The author has only the grants of the guide.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE VIEW recent DEFINER = harness SQL SECURITY DEFINER AS SELECT id FROM events WHERE id > 5
  - run: import $db --finish --yes
    json:
      created: [events, recent]
  - same: [SELECT * FROM recent ORDER BY id]
