# A backfill lost the history of a partition that its source no longer had. In 0.1.5, a restored object could lose rows like this.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (month UInt8, hits UInt64) ENGINE = SummingMergeTree PARTITION BY month ORDER BY month;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 10), (2, 20);
    INSERT INTO t VALUES (2, 20), (3, 30);
- diff: $db.t --retained --allow-new-rows
  exit: 1
  counts: [1, 0, 0]
