# Modelled on the observations of Langfuse: later versions replace rows with Maps, while the types of Maps and Arrays change.
# proves: Y-2, Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, version UInt8, deleted UInt8, metadata Map(String, String), usage Map(LowCardinality(String), UInt32),
        cost Map(LowCardinality(String), Decimal(18, 12)), tags Array(String), times Array(DateTime), scores Array(Float32), pairs Array(Tuple(String, UInt8)))
        ENGINE = ReplacingMergeTree(version, deleted) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, version UInt8, deleted UInt8, metadata Map(LowCardinality(String), Nullable(String)), usage Map(String, UInt64),
        cost Map(String, Decimal(38, 14)), tags Array(LowCardinality(Nullable(String))), times Array(DateTime64(3)), scores Array(Float64), pairs Map(String, UInt16))
        ENGINE = ReplacingMergeTree(version, deleted) ORDER BY id;
      SYSTEM STOP MERGES target;
      INSERT INTO target SELECT number % 2000, intDiv(number, 2000), number % 17 = 0, map('model', toString(number), 'empty', ''),
          map('input', number, 'output', number % 9), map('total', toDecimal64(number, 12) / 7), arrayMap(i -> toString(i), range(number % 3)),
          [toDateTime('2026-03-01 00:00:00') + number], [number / 3], [('b', number % 100), ('a', 1)]
        FROM numbers(5000) SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000;
      CREATE TABLE expected AS target__pub_new;
      INSERT INTO expected SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target FINAL
      equal: |
        SELECT * FROM expected FINAL
