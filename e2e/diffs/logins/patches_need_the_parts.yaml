# Without system.parts, the patch of a lightweight UPDATE counts as rows that the login does not see.
- since: "25.8"
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1
      AS SELECT number AS id, 1 AS amount FROM numbers(10);
    UPDATE a SET amount = 2 WHERE id = 3 SETTINGS allow_experimental_lightweight_update = 1;
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT * FROM a;
    REVOKE SELECT ON system.parts FROM $db;
- diff: $db.a $db.b
  exit: 3
  says: [SELECT on system.parts]
- sql: GRANT SELECT ON system.parts TO $db
- diff: $db.a $db.b
  exit: 0
