# FINAL of unbalanced signs depends on where the inserts were cut.
- sql: |
    CREATE TABLE a (user UInt64, views UInt32, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY user;
    CREATE TABLE b AS a;
    CREATE TABLE c AS a;
    SYSTEM STOP MERGES a;
    SYSTEM STOP MERGES b;
    INSERT INTO a VALUES (1, 5, 1), (2, 7, 1), (3, 1, -1), (4, 1, 1);
    INSERT INTO a VALUES (1, 5, -1), (1, 6, 1), (2, 7, -1), (3, 1, 1);
    INSERT INTO b VALUES (1, 6, 1), (4, 1, 1);
    INSERT INTO c VALUES (1, 9, 1), (4, 1, 1);
- diff: $db.a $db.b
  exit: 0
- diff: $db.b $db.c
  exit: 1
  counts: [0, 0, 1]
- diff: $db.a $db.c
  exit: 1
