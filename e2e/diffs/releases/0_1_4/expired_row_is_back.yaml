# The rebuild removed the TTL. A row that had just expired is back, though a DELETE would have removed it.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, day Date) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 1 DAY;
    CREATE TABLE t (id UInt8, day Date) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef VALUES (2, '2100-01-01');
    INSERT INTO t VALUES (1, '2020-01-01'), (2, '2100-01-01');
- diff: $db.t --retained
  exit: 1
  counts: [0, 1, 0]
