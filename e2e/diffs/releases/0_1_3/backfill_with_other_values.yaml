# Key 1 has an older row, key 2 lacks what a policy hid in a joined table, and the total of key 3 has overflowed, as it could in 0.1.4 too.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, state String, owner String, total UInt32) ENGINE = ReplacingMergeTree ORDER BY id;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 'paid', 'Ada', 1), (2, 'paid', 'Bo', 1), (3, 'paid', 'Cy', 70000), (4, 'paid', 'Di', 1);
    INSERT INTO t VALUES (1, 'open', 'Ada', 1), (2, 'paid', '', 1), (3, 'paid', 'Cy', 4464), (4, 'paid', 'Di', 1);
- diff: $db.t --retained
  exit: 1
  counts: [0, 0, 3]
  table: {changedColumns: {state: 1, owner: 1, total: 1}}
