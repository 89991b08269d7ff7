# A column with NULLs is no longer Nullable.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, ended_at Nullable(UInt32)) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, ended_at UInt32)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, nullIf(number % 10, 3) FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: [ended_at, "--set"]}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, nullIf(number % 10, 3) FROM numbers(1000)
