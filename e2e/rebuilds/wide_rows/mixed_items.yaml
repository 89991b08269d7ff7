# Modelled on ClickHouse's proposal for semistructured columns: the items of Arrays and Maps are Dynamic or Variant.
# proves: Y-2, Y-15
notOn: "24.8"
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, kind UInt8, arguments Array(Dynamic(max_types = 2)), items Array(Variant(Int64, String, Array(String))),
        attributes Map(String, Dynamic), fields Map(String, Variant(Bool, String)), pairs Array(Tuple(name String, value Dynamic)))
        ENGINE = MergeTree ORDER BY id;
      INSERT INTO target WITH
          [toInt64(number)::Dynamic, toString(number)::Dynamic, NULL::Dynamic, (number / 3)::Dynamic, [number]::Array(UInt64)::Dynamic, toDate(number)::Dynamic] AS mixed
        SELECT number, number % 7, arraySlice(mixed, number % 6 + 1, number % 4),
          [toInt64(number)::Variant(Int64, String, Array(String)), NULL, [toString(number)]::Array(String)::Variant(Int64, String, Array(String))],
          mapFromArrays(['a', 'b', 'c', 'd', 'e', 'f'], mixed), map('a', concat('v', toString(number))::Variant(Bool, String), 'b', NULL), arrayMap(v -> ('a', v), mixed)
        FROM numbers(3000) SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000;
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "kind, id"}, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target
      equal: |
        SELECT * FROM expected
