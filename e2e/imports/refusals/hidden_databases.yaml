# Any table that the login does not see could feed the database. SHOW ROW POLICIES shows tables too.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE DATABASE $db_in;
      CREATE TABLE $db_in.buffered (id UInt64) ENGINE = Buffer($db, events, 1, 3600, 3600, 1000, 1000, 1000000, 1000000);
      INSERT INTO $db_in.buffered VALUES (2);
      REVOKE SHOW TABLES, SHOW COLUMNS, SHOW ROW POLICIES ON *.* FROM $reader;
      GRANT SHOW ROW POLICIES ON $db.* TO $reader
  - run: import $db --finish --yes --wait 1s
    refuses: [[other databases, SHOW TABLES]]
  - old: GRANT SHOW TABLES, SHOW COLUMNS, SHOW ROW POLICIES ON *.* TO $reader
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[$db_in.buffered]]
