steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE ROW POLICY tenant ON $db.events USING id != 3 TO $reader
  - run: import $db
    refuses: [[events, polic]]
  - old: |
      DROP ROW POLICY tenant ON $db.events;
      ALTER USER $reader SETTINGS readonly = 2, additional_table_filters = '{\'$db.events\': \'id != 3\'}' CONST
  - run: import $db
    refuses: [[additional_table_filters]]
  - old: ALTER USER $reader SETTINGS readonly = 2
  - run: import $db --finish --yes
