# An old part lacks the column, so each read computes its default anew.
- sql: |
    CREATE TABLE a (id UInt64) ENGINE = MergeTree ORDER BY id;
    SYSTEM STOP MERGES a;
    INSERT INTO a VALUES (1);
    ALTER TABLE a ADD COLUMN loaded DateTime DEFAULT now();
    CREATE TABLE b AS a;
    CREATE TABLE c AS a;
    INSERT INTO b VALUES (1, 1000000000);
    INSERT INTO c VALUES (1, 1000000001);
- diff: $db.a $db.b
  exit: 3
  says: [loaded]
- diff: $db.a $db.b --ignore-column loaded
  exit: 0
# Where every part stores the column, a difference is certain.
- diff: $db.b $db.c
  exit: 1
- sql: INSERT INTO b VALUES (2, 1000000000)
- diff: $db.a $db.b
  exit: 1
  table: {onlyRight: 1}
