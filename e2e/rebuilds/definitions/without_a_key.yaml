# The definition has no ORDER BY.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, number FROM numbers(100);
  - rebuild:
      definition:
        sql: |
          CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree
  - expect: {status: Blocked, error: ["no ORDER BY"], untouched: true}
  - rebuild:
      definition:
        sql: |
          CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree PRIMARY KEY at
  - expect: {status: Succeeded}
