# Two rows have the same key with a NULL. The second arrives after the copy, when keys are looked up in a set.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, region Nullable(String), amount UInt64)
        ENGINE = MergeTree ORDER BY (id, region) SETTINGS allow_nullable_key = 1;
      CREATE TABLE target__pub_new (id UInt64, region Nullable(String), amount UInt64)
        ENGINE = ReplacingMergeTree ORDER BY (id, region) SETTINGS allow_nullable_key = 1;
      INSERT INTO target VALUES (1, NULL, 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: INSERT INTO target VALUES (1, NULL, 2)
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["the same sorting key"]}
