# A row policy exempts the user that copies, and 25.8 counts the rows of a patch in total_rows.
# proves: Y-1
notOn: "24.8"
steps:
  - settings: {allow_experimental_lightweight_update: "1"}
  - sql: |
      CREATE TABLE target (id UInt64, n UInt8) ENGINE = MergeTree ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE target__pub_new AS target ENGINE = MergeTree ORDER BY (n, id);
      INSERT INTO target SELECT number, 0 FROM numbers(100);
      UPDATE target SET n = 1 WHERE id < 10;
      CREATE ROW POLICY few ON {db}.* USING id < 5 TO {db}_operator;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(n) FROM target
      equal: SELECT 100, 10
