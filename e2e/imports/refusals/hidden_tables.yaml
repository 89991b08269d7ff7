# The login sees only one table of the database.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE hidden ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      REVOKE ALL ON $db.* FROM $reader;
      GRANT SELECT ON $db.events TO $reader
  - run: import $db
    refuses: [[SELECT ON]]
  - old: GRANT SELECT ON $db.* TO $reader
  - run: import $db --finish --yes
