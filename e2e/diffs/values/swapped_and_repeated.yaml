# Swapped values keep each column's sum. A row that is there twice more cancels out of an XOR.
- sql: |
    CREATE TABLE a (id UInt8, amount UInt8) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE swapped AS a;
    CREATE TABLE thrice AS a;
    CREATE TABLE first_twice AS a;
    CREATE TABLE second_twice AS a;
    INSERT INTO a VALUES (1, 10), (2, 20);
    INSERT INTO swapped VALUES (1, 20), (2, 10);
    INSERT INTO thrice VALUES (1, 10), (1, 10), (1, 10), (2, 20);
    INSERT INTO first_twice VALUES (1, 10), (1, 10), (2, 20);
    INSERT INTO second_twice VALUES (1, 10), (2, 20), (2, 20);
- diff: $db.a $db.swapped
  exit: 1
  counts: [0, 0, 2]
- diff: $db.a $db.thrice --show 5
  exit: 1
  counts: [0, 2, 0]
  table: {rows: [{left: null, right: {id: "1", amount: "10"}, times: 2}]}
- diff: $db.first_twice $db.second_twice
  exit: 1
  counts: [1, 1, 0]
