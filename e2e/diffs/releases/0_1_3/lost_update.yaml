# The older of two lightweight UPDATEs is lost. The old table has both only as patches.
- since: "25.8"
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, price UInt8) ENGINE = MergeTree ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
    SYSTEM STOP MERGES t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 10), (2, 10);
    UPDATE t__retired_0123456789abcdef SET price = 11 WHERE id = 1 SETTINGS allow_experimental_lightweight_update = 1;
    UPDATE t__retired_0123456789abcdef SET price = 12 WHERE id = 2 SETTINGS allow_experimental_lightweight_update = 1;
    CREATE TABLE t (id UInt64, price UInt8) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t VALUES (1, 10), (2, 12);
    ALTER USER $db SETTINGS readonly = 2, apply_patch_parts = 0;
- diff: $db.t --retained --show 1
  exit: 1
  counts: [0, 0, 1]
  table: {rows: [{left: {id: "1", price: "11"}, right: {price: "10"}}]}
