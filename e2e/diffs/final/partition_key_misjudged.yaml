# The same condition, on a column of the partition key.
- sql: |
    CREATE TABLE a (service String, id UInt64) ENGINE = MergeTree PARTITION BY service ORDER BY id;
    INSERT INTO a SELECT ['api', 'test-1', 'test-runner'][number % 3 + 1], number FROM numbers(30);
    CREATE TABLE b AS a;
    INSERT INTO b SELECT * FROM a WHERE service != 'test-runner';
- diff: $db.a $db.b --where "NOT match(service, '^test-[0-9]+$')"
  exit: 1
  counts: [10, 0, 0]
