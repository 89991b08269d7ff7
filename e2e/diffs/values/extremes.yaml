# No common type holds both of each pair, so a conversion would overflow or wrap.
- sql: |
    CREATE TABLE a (id UInt8, huge UInt256, money Decimal(76, 0), born Date32, far DateTime64(0, 'UTC')) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (id UInt8, huge Int256, money Decimal(76, 70), born Date, far DateTime64(9, 'UTC')) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, '115792089237316195423570985008687907853269984665640564039457584007913129639935', '1000000000000000000000', '1900-01-01', '2299-01-01 00:00:00'),
      (2, 5, 5, '2026-01-01', '2026-01-01 00:00:00');
    INSERT INTO b VALUES (1, -1, 1, '1970-01-01', '2026-01-01 00:00:00'), (2, 5, 5, '2026-01-01', '2026-01-01 00:00:00');
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table: {changedColumns: {huge: 1, money: 1, born: 1, far: 1}}
