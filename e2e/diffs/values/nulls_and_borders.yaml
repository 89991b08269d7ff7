# Each pair has equal counts, and fools a simple checksum.
- sql: |
    CREATE TABLE a (id UInt8, x Nullable(String), y Nullable(String)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a VALUES (1, NULL, 'p'), (2, NULL, 'p'), (3, '', 'p'), (4, 'ab', 'c'), (5, NULL, 'p'), (6, NULL, 'p'), (7, 'p', 'q'), (8, NULL, NULL);
    INSERT INTO b VALUES (1, '', 'p'), (2, '\\N', 'p'), (3, '\\N', 'p'), (4, 'a', 'bc'), (5, NULL, 'q'), (6, 'p', NULL), (7, 'q', 'p'), (8, NULL, NULL);
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 7]
  table: {changedColumns: {x: 6, y: 4}}
