# A String cannot become JSON without an expression. The type is experimental in 24.8.
# proves: Y-1, Y-5
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, properties String) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, properties JSON)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, concat('{"plan": "free", "cart": {"items": ', toString(number), '}}') FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Failed, error: [properties, "--set"]}
  - rows:
      of: SELECT id, JSONExtractString(properties, 'plan'), JSONExtractInt(properties, 'cart', 'items') FROM target
      equal: SELECT number, 'free', number FROM numbers(1000)
