# The warning counts the rows that will be lost, and those for which the condition is NULL.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, tenant Nullable(UInt32)) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO target SELECT number, if(number < 10000, NULL, number % 10) FROM numbers(20000);
  - rebuild: {candidate: target__pub_new, where: tenant != 8}
  - expect: {status: Blocked, error: [LostHistory], warnings: [about 11000 of 20000 rows, about 10000 of them it is NULL]}
  - change: {accept: [LostHistory]}
  - expect: {status: Succeeded, has: ['"rowsLeftBehind":11000,']}
  - rows:
      of: SELECT id FROM target
      equal: SELECT number FROM numbers(10000, 10000) WHERE number % 10 != 8
