# A nested path that gets a type would lose the leading zeros of its text.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, properties JSON) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, properties JSON(address.zip UInt32)) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES (1, '{"address": {"zip": "00501"}}'), (2, '{"other": 1}');
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column properties has a value"]}
