# Equal values of two types have different texts.
- sql: |
    CREATE TABLE a (id UInt8, cost Decimal64(12), ip IPv4) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (id UInt8, cost Float64, ip IPv6) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, 0.0000001, '1.2.3.4'), (2, 0, '1.2.3.4');
    INSERT INTO b SELECT 1, 1e-7, '::ffff:1.2.3.4' UNION ALL SELECT 2, 1e-45, '::ffff:1.2.3.4';
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
- diff: $db.a $db.b --where "id = 1"
  exit: 0
