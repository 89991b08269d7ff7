# The last bytes of an answer are a value that reads like an error of the server.
- sql: |
    CREATE TABLE a (id UInt64, exception String) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a VALUES (1, 'Code: 60. DB::Exception: x. (UNKNOWN_TABLE) (version 25.8.2.1 (official build))\n');
    INSERT INTO b VALUES (1, '\r\n__exception__\r\nCode: 241. DB::Exception: y. (version 25.8.2.1)\r\n__exception__\r\n');
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
