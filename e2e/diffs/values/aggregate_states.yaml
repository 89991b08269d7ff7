# States with other bytes have the same results.
- sql: |
    CREATE TABLE a (site UInt8, users AggregateFunction(uniq, UInt64), exact AggregateFunction(uniqExact, String), mean AggregateFunction(avg, UInt64),
      paths AggregateFunction(groupUniqArray, String), codes AggregateFunction(sumMap, Array(UInt8), Array(UInt8)), seen AggregateFunction(groupBitmap, UInt32),
      total SimpleAggregateFunction(sum, UInt64)) ENGINE = AggregatingMergeTree ORDER BY site;
    CREATE TABLE b AS a;
    CREATE VIEW states AS SELECT n % 3 AS site, uniqState(n), uniqExactState(toString(n)), avgState(n), groupUniqArrayState(toString(n % 40)),
      sumMapState([toUInt8(n % 2)], [toUInt8(200)]), groupBitmapState(toUInt32(n)), sum(n)
      FROM (SELECT number AS n FROM numbers(700) WHERE number >= {low:UInt64} AND number < {high:UInt64} ORDER BY cityHash64(n, {low:UInt64})) GROUP BY site;
    SYSTEM STOP MERGES b;
    INSERT INTO a SELECT * FROM states(low = 0, high = 600);
    INSERT INTO b SELECT * FROM states(low = 300, high = 600);
    INSERT INTO b SELECT * FROM states(low = 0, high = 300);
- diff: $db.a $db.b
  exit: 0
- sql: INSERT INTO b SELECT * FROM states(low = 600, high = 601)
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table: {changedColumns: {users: 1, exact: 1, mean: 1, codes: 1, seen: 1, total: 1}}
