# The sample for the filter's estimate reads a column that a lightweight UPDATE has changed.
# proves: Y-18
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, status UInt8) ENGINE = MergeTree ORDER BY id
        SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE target__pub_new (id UInt64, status UInt8) ENGINE = MergeTree PARTITION BY status ORDER BY id;
      INSERT INTO target SELECT number, 1 FROM numbers(1000);
      UPDATE target SET status = 0 WHERE id % 10 = 0 SETTINGS allow_experimental_lightweight_update = 1;
  - rebuild: {candidate: target__pub_new, where: status = 1, accept: [LostHistory]}
  - expect: {status: Succeeded, warnings: [about 100 of 1000 rows do not match the filter]}
  - rows:
      of: SELECT id, status FROM target
      equal: SELECT number, 1 FROM numbers(1000) WHERE number % 10 != 0
