# A time in a JSON path would lose its microseconds: in a typed path, in an untyped one, in an array of objects and in an array column.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, typed JSON(at DateTime64(6)), untyped JSON, nested JSON, list Array(JSON)) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_typed (id UInt64, typed JSON(at DateTime64(3)), untyped JSON, nested JSON, list Array(JSON)) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_untyped (id UInt64, typed JSON(at DateTime64(6)), untyped JSON(at DateTime64(3)), nested JSON, list Array(JSON)) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_nested (id UInt64, typed JSON(at DateTime64(6)), untyped JSON, nested JSON(items Array(JSON(at DateTime64(3)))), list Array(JSON)) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_list (id UInt64, typed JSON(at DateTime64(6)), untyped JSON, nested JSON, list Array(JSON(at DateTime64(3)))) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target WITH '{"at": "2024-07-23 20:19:17.123456"}' AS text SELECT 1, text, text, concat('{"items": [', text, ']}'), [text];
  - rebuild: {candidate: target__pub_typed, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column typed has a value"]}
  - rebuild: {candidate: target__pub_untyped, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column untyped has a value"]}
  - rebuild: {candidate: target__pub_list, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column list has a value"]}
  - rebuild: {candidate: target__pub_nested, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column nested has a value"]}
