# Rows 0 to 2 have expired, 3 and 4 expire within the hour, and the others stay. No merge has removed any.
- sql: |
    CREATE TABLE kept ENGINE = MergeTree ORDER BY id AS
      SELECT number AS id, toDateTime(now() - 86400 + multiIf(id < 3, -7200, id < 5, 1800, 7200)) AS at FROM numbers(10);
    CREATE TABLE a AS kept ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 1 DAY;
    CREATE TABLE b AS a;
    CREATE TABLE longer AS kept ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 30 DAY;
    CREATE TABLE conditional AS kept ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 1 DAY DELETE WHERE id = 0;
    CREATE TABLE packed AS kept ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 1 DAY RECOMPRESS CODEC(ZSTD);
    SYSTEM STOP MERGES a;
    SYSTEM STOP MERGES conditional;
    INSERT INTO a SELECT * FROM kept;
    INSERT INTO longer SELECT * FROM kept;
    INSERT INTO conditional SELECT * FROM kept;
    INSERT INTO packed SELECT * FROM kept;
    INSERT INTO b SELECT * FROM kept WHERE id >= 4;
# Row 3 is still alive, and only one side has it.
- diff: $db.a $db.b
  exit: 3
  says: [within the hour]
  table: {left: {rows: 5, rowsExpiring: 5}, right: {rows: 5, rowsExpiring: 1}}
- diff: $db.a $db.b --where "id != 3"
  exit: 0
  table: {left: {rows: 6, rowsExpiring: 3}, right: {rows: 6, rowsExpiring: 0}}
- diff: $db.kept $db.b
  exit: 1
  counts: [4, 0, 0]
- diff: $db.longer $db.b
  exit: 1
  counts: [4, 0, 0]
- diff: $db.conditional $db.b
  exit: 1
  counts: [3, 0, 0]
- diff: $db.packed $db.b
  exit: 1
  counts: [4, 0, 0]
