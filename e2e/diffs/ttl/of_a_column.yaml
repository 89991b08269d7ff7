# One table has merged and cleared the address, and the other has not yet.
- sql: |
    CREATE TABLE a (id UInt8, day Date, address String TTL day + INTERVAL 1 DAY) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    SYSTEM STOP MERGES a;
    INSERT INTO a VALUES (1, '2020-01-01', '192.0.2.1');
    INSERT INTO b VALUES (1, '2020-01-01', '');
- diff: $db.a $db.b
  exit: 3
  says: [address]
