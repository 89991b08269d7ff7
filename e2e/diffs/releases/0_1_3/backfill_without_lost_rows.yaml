# The source had lost rows, so the recomputed states of one site no longer count them.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (site UInt8, mean AggregateFunction(avg, UInt64), codes AggregateFunction(sumMap, Array(UInt8), Array(UInt64))) ENGINE = AggregatingMergeTree ORDER BY site;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef SELECT number % 2 AS site, avgState(number), sumMapState([1], [number]) FROM numbers(10) GROUP BY site;
    INSERT INTO t SELECT number % 2 AS site, avgState(number), sumMapState([1], [number]) FROM numbers(10) WHERE number != 3 GROUP BY site;
- diff: $db.t --retained
  exit: 1
  counts: [0, 0, 1]
  table: {changedColumns: {mean: 1, codes: 1}}
