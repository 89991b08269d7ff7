# The writers had a session_timezone, and the backfill counted rows under other days. In 0.1.4, the edge of a kept partition could do the same.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (day Date, hits UInt64) ENGINE = SummingMergeTree ORDER BY day;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef SELECT toDate(toDateTime(1780272000 + number * 3600), 'Asia/Tokyo'), 1 FROM numbers(48);
    INSERT INTO t SELECT toDate(toDateTime(1780272000 + number * 3600), 'UTC'), 1 FROM numbers(48);
- diff: $db.t --retained
  exit: 1
  counts: [1, 0, 1]
