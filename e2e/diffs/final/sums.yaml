# Partial sums equal their total, and a key whose sum is zero is no row.
- sql: |
    CREATE TABLE a (site UInt32, hits Int64, statusMap Nested(code UInt16, count UInt64)) ENGINE = SummingMergeTree ORDER BY site;
    CREATE TABLE b AS a;
    SYSTEM STOP MERGES a;
    INSERT INTO a VALUES (1, 2, [404, 200], [1, 1]);
    INSERT INTO a VALUES (1, 3, [200], [3]);
    INSERT INTO b VALUES (1, 5, [200, 404], [4, 1]);
- diff: $db.a $db.b
  exit: 0
- diff: $db.a $db.b --no-final
  exit: 1
- diff: $db.a $db.b --where "hits = 5"
  exit: 0
  table: {left: {rows: 1}}
- sql: INSERT INTO b VALUES (1, 0, [404], [1])
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table: {changedColumns: {statusMap.count: 1}}
- sql: |
    CREATE TABLE zero (site UInt32, hits Int64) ENGINE = SummingMergeTree ORDER BY site;
    CREATE TABLE none AS zero;
    SYSTEM STOP MERGES zero;
    INSERT INTO zero VALUES (1, 5);
    INSERT INTO zero VALUES (1, -5);
- diff: $db.zero $db.none
  exit: 0
