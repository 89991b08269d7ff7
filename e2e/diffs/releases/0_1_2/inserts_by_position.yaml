# Columns changed places, and later inserts have their values in the wrong ones. 0.1.4 had the same fault with clickhouse-connect.
# The old table has no such rows, so diff can only show them as new.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, city String, country String) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE t (id UInt8, country String, city String) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 'Lyon', 'FR');
    INSERT INTO t VALUES (1, 'FR', 'Lyon'), (2, 'Graz', 'AT');
- diff: $db.t --retained
  exit: 1
  counts: [0, 1, 0]
  says: [Graz]
- diff: $db.t --retained --allow-new-rows
  exit: 0
