# A cast from FixedString drops trailing zero bytes, which an id or a hash may end with.
- sql: |
    CREATE TABLE a (id UInt8, digest String) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (id UInt8, digest FixedString(3)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, 'ab\0'), (2, 'abc'), (3, 'abcd');
    INSERT INTO b VALUES (1, 'ab\0'), (2, 'abc'), (3, 'abc');
- {diff: $db.a $db.b, exit: 1, counts: [0, 0, 1]}
