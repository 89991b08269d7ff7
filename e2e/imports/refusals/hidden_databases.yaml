# Any table that the login does not see could feed the database.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE DATABASE $db_in;
      CREATE TABLE $db_in.buffered (id UInt64) ENGINE = Buffer($db, events, 1, 3600, 3600, 1000, 1000, 1000000, 1000000);
      INSERT INTO $db_in.buffered VALUES (2);
      REVOKE SHOW TABLES, SHOW COLUMNS ON *.* FROM $reader
  - run: import $db --finish --yes
    refuses: [[other databases, SHOW TABLES]]
  - old: GRANT SHOW TABLES, SHOW COLUMNS ON *.* TO $reader
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[$db_in.buffered]]
