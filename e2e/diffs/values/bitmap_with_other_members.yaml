# The result of groupBitmap is only the number of members, but readers use the members.
- sql: |
    CREATE TABLE a (tag UInt8, users AggregateFunction(groupBitmap, UInt32)) ENGINE = AggregatingMergeTree ORDER BY tag;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT 1, bitmapBuild([1, 2]::Array(UInt32));
    INSERT INTO b SELECT 1, bitmapBuild([1, 3]::Array(UInt32));
- diff: $db.a $db.b
  exit: 1
