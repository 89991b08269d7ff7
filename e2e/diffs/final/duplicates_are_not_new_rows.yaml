# A retried insert has doubled an old row, beside a row that is really new.
- sql: |
    CREATE TABLE a (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY at;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT number, 1767225600 + 1000 * number FROM numbers(100);
    INSERT INTO b SELECT number, 1767225600 + 1000 * number FROM numbers(101);
- diff: $db.a $db.b --allow-new-rows
  exit: 0
- sql: INSERT INTO b SELECT * FROM a WHERE id = 5;
- diff: $db.a $db.b --allow-new-rows
  exit: 1
  counts: [0, 1, 0]
  table: {newRows: 1}
