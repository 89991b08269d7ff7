# Control characters are escaped, and long values are cut. A change after the cut still counts.
- sql: |
    CREATE TABLE a (id UInt8, body String) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a VALUES (1, 'red\x1b[31m\r\x07'), (2, concat(repeat('long', 100000), 'a')), (3, '\xff\xfe');
    INSERT INTO b VALUES (1, 'plain'), (2, concat(repeat('long', 100000), 'b')), (3, '\xff\xfd');
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 3]
  table: {rows: null}
  says: [red, plain]
  never: ["\e", "\r", "\a", longlonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglonglong]
- diff: $db.a $db.b --show 0
  exit: 1
  never: [plain]
- diff: $db.a $db.b --show 2
  exit: 1
  counts: [0, 0, 3]
  table: {rows: [{changedColumns: [body]}, {changedColumns: [body]}]}
- diff: $db.a $db.b -o yaml
  exit: 1
  says: ["verdict: Different"]
  never: [plain]
