# A policy hides the one changed row from the login.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, amount + (id = 3) AS amount FROM a;
    CREATE VIEW view_a AS SELECT * FROM a;
    CREATE VIEW view_b AS SELECT * FROM b;
    CREATE ROW POLICY others ON $db.a USING id != 3 TO default;
- diff: $db.a $db.b --where "id != 3"
  exit: 0
- sql: CREATE ROW POLICY tenant ON $db.a, $db.b USING id != 3 TO $db
- diff: $db.a $db.b
  exit: 3
  says: [tenant]
- diff: $db.view_a $db.view_b
  exit: 3
- sql: |
    DROP ROW POLICY tenant ON $db.a, $db.b;
    CREATE ROLE $db_role;
    GRANT $db_role TO $db;
    CREATE ROW POLICY by_role ON $db.* USING id != 3 TO $db_role;
- diff: $db.a $db.b
  exit: 3
  says: [by_role]
# A policy on one side only makes a difference that is not there.
- sql: |
    DROP ROW POLICY by_role ON $db.*;
    REVOKE $db_role FROM $db;
    DROP ROLE $db_role;
    CREATE ROW POLICY everyone ON $db.a USING id != 5 TO ALL EXCEPT default;
- diff: $db.a $db.b --where "id != 3"
  exit: 3
  says: [everyone]
- sql: |
    DROP ROW POLICY everyone, others ON $db.a;
    REVOKE SELECT ON system.row_policies FROM $db;
    REVOKE SHOW ROW POLICIES ON *.* FROM $db;
- diff: $db.a $db.b --where "id != 3"
  exit: 0
  says: [warning, polic]
# Without that list, only the parts of a MergeTree table show that rows are hidden.
- sql: |
    CREATE TABLE log_a ENGINE = Log AS SELECT * FROM a;
    CREATE TABLE log_b ENGINE = Log AS SELECT * FROM b;
    CREATE ROW POLICY unlisted ON $db.* USING id != 3 TO $db;
- diff: $db.view_a $db.view_b
  exit: 3
  says: [SHOW ROW POLICIES]
- diff: $db.log_a $db.log_b
  exit: 3
  says: [SHOW ROW POLICIES]
- diff: $db.a $db.b
  exit: 3
  says: [fewer rows]
