# FINAL hides a state or a cancelling row that was inserted twice, but sum(sign) counts it.
- sql: |
    CREATE TABLE a (user UInt64, views UInt32, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY user;
    CREATE TABLE b AS a;
    CREATE TABLE c AS a;
    SYSTEM STOP MERGES b;
    SYSTEM STOP MERGES c;
    INSERT INTO a VALUES (1, 5, 1), (2, 7, 1);
    INSERT INTO b VALUES (1, 5, 1), (2, 7, 1), (3, 1, 1), (4, 1, 1);
    INSERT INTO b VALUES (3, 1, -1), (3, 2, 1), (4, 1, -1);
    INSERT INTO c VALUES (1, 5, 1), (2, 6, 1), (3, 1, 1);
    INSERT INTO c VALUES (2, 6, -1);
    INSERT INTO c VALUES (2, 6, -1);
    INSERT INTO c VALUES (2, 7, 1);
- diff: $db.a $db.b --allow-new-rows
  exit: 0
  table: {newRows: 1}
- sql: INSERT INTO b VALUES (1, 5, 1)
- diff: $db.a $db.b --allow-new-rows
  exit: 3
  says: [sums of signs]
- diff: $db.a $db.c --allow-new-rows
  exit: 3
  says: [sums of signs]
