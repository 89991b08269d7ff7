# The condition is true for rows in partitions that an index may pass over.
- sql: |
    CREATE TABLE a (id UInt8, region Nullable(String), at DateTime('UTC'), score Float64) ENGINE = MergeTree
      PARTITION BY (region, toYYYYMM(at)) ORDER BY id SETTINGS allow_nullable_key = 1;
    CREATE TABLE b AS a;
    INSERT INTO a VALUES (1, NULL, '2026-01-31 23:00:00', nan), (2, 'eu', '2026-02-01 00:00:00', 1);
    INSERT INTO b SELECT * FROM a WHERE id = 2;
- {diff: $db.a $db.b --where "region IS NULL", exit: 1, counts: [1, 0, 0]}
- {diff: $db.a $db.b --where "region = 'eu' OR id = 1", exit: 1, counts: [1, 0, 0]}
- {diff: $db.a $db.b --where "NOT (region = 'eu' AND id = 2)", exit: 1, counts: [1, 0, 0]}
- {diff: $db.a $db.b --where "at BETWEEN '2026-01-31 22:00:00' AND '2026-01-31 23:30:00' AND NOT score > 0", exit: 1, counts: [1, 0, 0]}
- diff: $db.a $db.b --where "toDate(at, 'Asia/Tokyo') = '2026-02-01'"
  exit: 1
  counts: [1, 0, 0]
- {diff: $db.a $db.b --where "CASE WHEN id = 1 AND region IS NULL THEN 1 ELSE region = 'us' END", exit: 1, counts: [1, 0, 0]}
