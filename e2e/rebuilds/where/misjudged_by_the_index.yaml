# The primary index of 24.8 and 25.8 skips matching rows for this condition.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (service String, id UInt64) ENGINE = MergeTree ORDER BY (service, id);
      CREATE TABLE target__pub_new AS target;
      INSERT INTO target SELECT ['api', 'test-1', 'test-22', 'test-runner', 'web'][number % 5 + 1], number FROM numbers(200000);
      CREATE TABLE wanted ENGINE = Memory AS SELECT countIf(NOT match(service, '^test-[0-9]+$')) FROM target;
  - rebuild: {candidate: target__pub_new, where: "NOT match(service, '^test-[0-9]+$')", accept: [LostHistory]}
  - expect: {status: Succeeded, has: ['"rowsLeftBehind":80000,']}
  - rows: {of: SELECT count() FROM target, equal: SELECT * FROM wanted}
