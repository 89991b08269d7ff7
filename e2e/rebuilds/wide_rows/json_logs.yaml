# Modelled on OpenTelemetry's logs with JSON attributes. JSON is also Nullable and inside Arrays, Maps and Tuples, with more paths
# than it stores as columns.
# proves: Y-2, Y-15
notOn: "24.8"
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, service UInt8, body JSON(max_dynamic_paths = 4, level LowCardinality(String), SKIP secret),
        scope Nullable(JSON), events Array(JSON(max_dynamic_paths = 2)), links Map(String, JSON), origin Tuple(name String, attributes JSON))
        ENGINE = MergeTree ORDER BY id;
      INSERT INTO target WITH concat('{"level":"info","secret":1,"k', toString(number % 13), '":',
            ['1', '1.5', '"text"', '[1,null]', '[{"a":1},{"b":{"c":"x"}}]', '"2026-03-01 10:00:00"', 'true', '[]', '[1,"a"]', '18446744073709551615'][number % 10 + 1],
            ',"n":{"id":', toString(number), '}}') AS text
        SELECT number, number % 7, text, if(number % 3 = 0, NULL, if(number % 3 = 1, '{}', text)), arrayMap(i -> text, range(number % 3)),
          map('parent', text), ('a', text)
        FROM numbers(3000) SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000;
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "service, id"}, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target
      equal: |
        SELECT * FROM expected
