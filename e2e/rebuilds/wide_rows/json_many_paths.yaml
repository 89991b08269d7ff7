# A JSON column has 300 paths and more than 10 MiB. Its rows keep their values and the types of their paths, and no setting stays
# behind.
# proves: Y-2, Y-15
notOn: "24.8"
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, service UInt8, body JSON) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, number % 7,
          concat('{"k', toString(number % 300), '":', ['1', '"1"', '1.0', '"2026-03-01"', '[1,"a"]', '{}', '1e300'][number % 7 + 1], ',"text":"', repeat('x', 1000), '"}')
        FROM numbers(15000);
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "service, id"}}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT id, toString(body), toString(JSONAllPathsWithTypes(body)) FROM target
      equal: |
        SELECT id, toString(body), toString(JSONAllPathsWithTypes(body)) FROM expected
  - rows:
      of: |
        SELECT engine_full FROM system.tables WHERE database = '{db}' AND name = 'target'
      equal: |
        SELECT 'MergeTree ORDER BY (service, id) SETTINGS index_granularity = 8192'
