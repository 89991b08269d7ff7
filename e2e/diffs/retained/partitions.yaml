# A publication of partitions retains only those that it replaced.
- sql: |
    CREATE TABLE t (day Date, id UInt8) ENGINE = MergeTree PARTITION BY day ORDER BY id;
    CREATE TABLE t__retired_0123456789abcdef AS t;
    INSERT INTO t VALUES ('2026-01-01', 1), ('2026-01-02', 2);
    INSERT INTO t__retired_0123456789abcdef VALUES ('2026-01-02', 2);
- {diff: $db.t --retained, exit: 3, says: [partition, --where]}
- {diff: "$db.t --retained --where \"day = '2026-01-02'\"", exit: 0}
- {diff: $db.t --retained --allow-new-rows, exit: 0, table: {newRows: 1}}
