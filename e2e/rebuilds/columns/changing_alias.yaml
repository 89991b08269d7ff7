# The new table stores an alias that gives another value at each read. The failure names that column.
# proves: Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, steady String, dice UInt64 ALIAS rand64()) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, steady String, dice UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target (id, steady) SELECT number, toString(number) FROM numbers(100);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Failed, error: ["in dice on"], notInError: [steady]}
