# The DELETE applies the patch of an UPDATE that is less than rounding could explain. The table counts its rows, so no log is followed.
# proves: Y-3, Y-15
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (a UInt8, b UInt8, visits AggregateFunction(count), revenue SimpleAggregateFunction(sum, Float64))
        ENGINE = AggregatingMergeTree ORDER BY (a, b) SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE target__pub_new AS target ENGINE = AggregatingMergeTree ORDER BY (b, a);
      INSERT INTO target SELECT number, 1, countState(), 1e9 FROM numbers(2) GROUP BY 1;
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      UPDATE target SET revenue = revenue + 2 WHERE a = 1 SETTINGS allow_experimental_lightweight_update = 1;
      ALTER TABLE target DELETE WHERE a = 0 SETTINGS mutations_sync = 2;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT a, revenue FROM target FINAL
      equal: SELECT 1, 1000000002
