# A query's own aliases and a table's virtual columns could have these names.
- sql: |
    CREATE TABLE a (id UInt8, hash UInt8, h UInt8, bucket UInt8, count UInt8, rows UInt8, key UInt8, n UInt8, c0 UInt8, c1 UInt8, a UInt8, b UInt8,
      _shard_num UInt8, `1` UInt8, `count()` UInt8) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a VALUES (1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);
    INSERT INTO b VALUES (1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1);
- diff: $db.a $db.b --where "bucket < 2 AND c0 < 2"
  exit: 1
  counts: [0, 0, 1]
  table:
    changedColumns: {hash: 1, h: 1, bucket: 1, count: 1, rows: 1, key: 1, n: 1, c0: 1, c1: 1, a: 1, b: 1, _shard_num: 1, "1": 1, count(): 1}
