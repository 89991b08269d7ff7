steps:
  - old: |
      CREATE DATABASE $db_old;
      GRANT SELECT ON $db_old.* TO $reader;
      CREATE TABLE $db_old.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE $db_old.events__import ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(5);
      CREATE VIEW $db_old.total AS SELECT count() AS events FROM $db_old.events
  - run: import $db.events --from-database $db_old --finish --yes --from-password-file $password_file
    variables: {CLICKHOUSE_FROM_PASSWORD: not this one}
    text: true
    says: [events]
  - new_each: SELECT groupArray(name), (SELECT count() FROM events) FROM system.tables WHERE database = '$db'
    gives: "['events'] 10"
  # The view reads the table of its new database.
  - run: import $db --from-database $db_old --finish --yes
    tables: {events: {state: AlreadyThere}, events__import: {state: Published}}
  - new_each: SELECT events, (SELECT count() FROM events__import) FROM total
    gives: 10 5
