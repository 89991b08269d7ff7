# A detached partition stayed with the old table. No read sees it until it is attached there.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, month UInt8) ENGINE = MergeTree PARTITION BY month ORDER BY id;
    CREATE TABLE t AS t__retired_0123456789abcdef ENGINE = MergeTree PARTITION BY month ORDER BY (month, id);
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 1), (2, 2);
    ALTER TABLE t__retired_0123456789abcdef DETACH PARTITION 1;
    INSERT INTO t SELECT * FROM t__retired_0123456789abcdef;
- diff: $db.t --retained
  exit: 0
- sql: ALTER TABLE t__retired_0123456789abcdef ATTACH PARTITION 1
- diff: $db.t --retained
  exit: 1
  counts: [1, 0, 0]
