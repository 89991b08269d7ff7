# JSON gets another limit, also inside other types. That fails wherever the float 20.0 would become an integer.
# proves: Y-1, Y-15
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, objects JSON, list Array(JSON), optional Nullable(JSON), skipped JSON,
        steady Map(String, Tuple(n UInt8, body Nullable(JSON))), any Dynamic) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES
        (1, '{"items": [{"price": 20.0}]}', ['{"price": 20.0}'], '{"price": 20.0}', '{"price": 20.0, "tmp1": 1.0, "n": 1}',
          {'a': (1, '{"items": [{"price": 19.5}], "tags": [1, "a"]}'), 'b': (2, NULL)}, 20.0::Float64),
        (2, '{}', [], NULL, '{}', {}, NULL);
      CREATE TABLE target__pub_objects AS target;
      ALTER TABLE target__pub_objects MODIFY COLUMN objects JSON(max_dynamic_paths = 256);
      CREATE TABLE target__pub_list AS target;
      ALTER TABLE target__pub_list MODIFY COLUMN list Array(JSON(max_dynamic_paths = 256));
      CREATE TABLE target__pub_optional AS target;
      ALTER TABLE target__pub_optional MODIFY COLUMN optional Nullable(JSON(max_dynamic_paths = 256));
      CREATE TABLE target__pub_new (id UInt64, objects JSON, list Array(JSON), optional Nullable(JSON), skipped JSON(SKIP price, SKIP REGEXP 'tmp.*'),
        steady Map(String, Tuple(n UInt8, body Nullable(JSON(max_dynamic_paths = 256)))), any Dynamic(max_types = 4)) ENGINE = MergeTree ORDER BY id;
  - rebuild: {candidate: target__pub_objects, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column objects has a value"]}
  - rebuild: {candidate: target__pub_list, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column list has a value"]}
  - rebuild: {candidate: target__pub_optional, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column optional has a value"]}
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT toString(skipped), dynamicType(any) FROM target WHERE id = 1
      equal: SELECT toString('{"n":1}'::JSON), 'Float64'
  - sql: |
      CREATE TABLE target__pub_meant AS target;
      ALTER TABLE target__pub_meant MODIFY COLUMN optional Nullable(JSON(max_dynamic_paths = 256));
  - rebuild: {candidate: target__pub_meant, columns: {optional: optional}, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
