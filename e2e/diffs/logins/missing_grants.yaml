# What the login may not read prevents exit code 0.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 'x' AS salary FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, 'y' AS salary FROM a;
    REVOKE SELECT(salary) ON $db.a FROM $db;
    REVOKE SELECT(salary) ON $db.b FROM $db;
- diff: $db.a $db.b
  exit: 3
  says: [SELECT]
- diff: $db.a $db.b --ignore-column salary
  exit: 0
- sql: REVOKE SELECT ON $db.b FROM $db
- diff: $db.a $db.b --ignore-column salary
  exit: 3
  says: [$db.b]
- sql: |
    GRANT SELECT ON $db.* TO $db;
    REVOKE SELECT ON system.clusters FROM $db;
- diff: $db.a $db.b --ignore-column salary
  exit: 3
  says: [system.clusters]
- diff: $db.a $db.b --local
  exit: 1
