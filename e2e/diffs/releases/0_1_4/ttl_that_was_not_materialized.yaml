# The old parts kept rows that the new table has deleted. Both TTLs expire them, so diff only counts them. A view has no TTL, and shows them.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, day Date) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, '2020-01-01'), (2, '2100-01-01');
    ALTER TABLE t__retired_0123456789abcdef MODIFY TTL day + INTERVAL 1 DAY SETTINGS materialize_ttl_after_modify = 0;
    SYSTEM STOP MERGES t__retired_0123456789abcdef;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t VALUES (2, '2100-01-01');
    CREATE VIEW stored AS SELECT * FROM t__retired_0123456789abcdef;
- diff: $db.t --retained
  exit: 0
  table: {left: {rowsExpiring: 1}, right: {rowsExpiring: 0}}
- diff: $db.stored $db.t
  exit: 1
  counts: [1, 0, 0]
