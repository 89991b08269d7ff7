# The sums of the signed rows are equal only if the command leaves the sign or a column out of them.
- sql: |
    CREATE TABLE a (user UInt8, views UInt8, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY user;
    CREATE TABLE b AS a;
    CREATE TABLE c AS a;
    INSERT INTO a VALUES (1, 5, 1);
    INSERT INTO b VALUES (1, 5, -1);
    INSERT INTO c VALUES (2, 5, 1);
- {diff: $db.a $db.b, exit: 1}
- {diff: $db.a $db.b --ignore-column sign, exit: 1}
- {diff: $db.a $db.c, exit: 1, counts: [1, 1, 0]}
