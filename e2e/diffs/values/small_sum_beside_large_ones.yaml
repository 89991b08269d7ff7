# An allowance for the sum of many keys would cover this key's whole value.
- sql: |
    CREATE TABLE a (id UInt64, bytes Float64) ENGINE = SummingMergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT number, if(number = 77, 1, 1e18) FROM numbers(300000);
    INSERT INTO b SELECT number, if(number = 77, 2, 1e18) FROM numbers(300000);
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
