# A row's time is wrong on one side, so only that side expires it.
- sql: |
    CREATE TABLE a (id UInt8, day Date) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 1 DAY;
    CREATE TABLE b AS a;
    SYSTEM STOP MERGES b;
    INSERT INTO a VALUES (1, '2100-01-01'), (2, '2100-01-01');
    INSERT INTO b VALUES (1, '2020-01-01'), (2, '2100-01-01');
- {diff: $db.a $db.b, exit: 1}
# A TTL of zero means that a row never expires.
- sql: |
    CREATE TABLE c (id UInt8, expires DateTime) ENGINE = MergeTree ORDER BY id TTL expires;
    CREATE TABLE d AS c;
    INSERT INTO c VALUES (1, 0), (2, 0);
    INSERT INTO d VALUES (1, 0);
    OPTIMIZE TABLE c FINAL;
- {diff: $db.c $db.d, exit: 1, counts: [1, 0, 0]}
