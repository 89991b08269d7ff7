# The values print the same, but have other types.
- sql: |
    CREATE TABLE a (id UInt8, value Dynamic, list Array(Dynamic), either Variant(String, UInt8)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT 1, toFloat64(20)::Dynamic AS v, [v], toUInt8(20);
    INSERT INTO b SELECT 1, toInt64(20)::Dynamic AS v, [v], toUInt8(20);
    INSERT INTO a (id, value) SELECT 2, toDateTime(1792888200, 'Europe/Berlin')::Dynamic;
    INSERT INTO b (id, value) SELECT 2, toDateTime(1792891800, 'Europe/Berlin')::Dynamic;
    INSERT INTO a (id, value, either) SELECT 3, 'same'::Dynamic, 'same';
    INSERT INTO b SELECT * FROM a WHERE id = 3;
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 2]
  table: {changedColumns: {value: 2, list: 1, either: null}}
