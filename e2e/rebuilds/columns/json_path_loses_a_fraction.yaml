# A path that gets a type would lose the fraction of its number.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, properties JSON) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, properties JSON(ms UInt32)) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES (1, '{"ms": 0.75}'), (2, '{"other": 1}');
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column properties has a value"]}
