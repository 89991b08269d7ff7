# Connectors give columns names like these. No alias of the rebuild's queries may hide one from the copy or from its checks.
# proves: Y-1, Y-5, Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, __key String, __value UInt64, __hash UInt64, __rows UInt8, __count UInt8, __sum UInt8, __expiry UInt8,
        __in0 UInt8, __side UInt8, __row UInt8) ENGINE = ReplacingMergeTree ORDER BY (id, __key);
      INSERT INTO target SELECT number, toString(number % 7), number, number + 1, 2, 3, 4, 5, 6, 7, 8 FROM numbers(1000);
      CREATE TABLE expected ENGINE = MergeTree ORDER BY id AS SELECT * FROM target;
      CREATE TABLE target__pub_new AS target ENGINE = ReplacingMergeTree ORDER BY (__key, id);
      CREATE TABLE target__pub_reserved AS target;
      ALTER TABLE target__pub_reserved ADD COLUMN __our_key UInt8;
  - rebuild: {candidate: target__pub_reserved}
  - expect: {status: Blocked, error: ["column __our_key"], untouched: true}
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT * FROM expected
