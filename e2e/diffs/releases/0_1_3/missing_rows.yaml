# A row policy, or the block numbers of an attached partition, made the copy of a ReplacingMergeTree miss a row and an update.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, state String) ENGINE = ReplacingMergeTree ORDER BY id;
    CREATE TABLE t (id UInt64, state String) ENGINE = ReplacingMergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 'open'), (2, 'open');
    INSERT INTO t SELECT * FROM t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef VALUES (2, 'paid'), (3, 'open');
    INSERT INTO t VALUES (4, 'open');
- diff: $db.t --retained --allow-new-rows
  exit: 1
  counts: [1, 0, 1]
