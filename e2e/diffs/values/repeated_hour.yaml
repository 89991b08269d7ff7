# Both times print as 02:30:00 in Berlin. The output must let a reader tell them apart.
- sql: |
    CREATE TABLE a (id UInt8, at DateTime('Europe/Berlin'), inner Tuple(DateTime64(3, 'Europe/Berlin'), String)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT 1, toDateTime(1792888200) AS t, (t, '');
    INSERT INTO b SELECT 1, toDateTime(1792891800) AS t, (t, '');
- diff: $db.a $db.b
  exit: 1
  table: {changedColumns: {at: 1, inner: 1}}
  says: ["00:30:00", "01:30:00"]
