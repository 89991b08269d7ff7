steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      ALTER USER $reader SETTINGS readonly = 1
  - run: import $db
    refuses: [[readonly = 2]]
  - old: ALTER USER $reader SETTINGS readonly = 2
  - run: import $db --finish --yes
