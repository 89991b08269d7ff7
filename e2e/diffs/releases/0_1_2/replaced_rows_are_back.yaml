# A column joined the key, so a replaced row and a deleted one are back. --allow-new-rows takes them for new rows.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, state String, version UInt8, deleted UInt8) ENGINE = ReplacingMergeTree(version, deleted) ORDER BY id;
    CREATE TABLE t AS t__retired_0123456789abcdef ENGINE = ReplacingMergeTree(version, deleted) ORDER BY (state, id);
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 'open', 1, 0), (2, 'open', 1, 0), (1, 'paid', 2, 0), (2, '', 2, 1);
    INSERT INTO t VALUES (1, 'open', 1, 0), (2, 'open', 1, 0), (1, 'paid', 2, 0), (2, '', 2, 1);
- diff: $db.t --retained
  exit: 1
  counts: [0, 2, 0]
- diff: $db.t --retained --allow-new-rows
  exit: 0
  table: {newRows: 2}
