# The DELETE applies the patch of an UPDATE that has given a state another member, and so the same result.
# proves: Y-3, Y-15
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (a UInt8, b UInt8, users AggregateFunction(uniqExact, UInt8))
        ENGINE = MergeTree ORDER BY (a, b) SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE target__pub_new (a UInt8, b UInt8, users AggregateFunction(uniqExact, UInt8)) ENGINE = MergeTree ORDER BY (b, a);
      INSERT INTO target SELECT number, 1, initializeAggregation('uniqExactState', 7) FROM numbers(2);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      UPDATE target SET users = initializeAggregation('uniqExactState', toUInt8(a + 7)) WHERE a = 1
        SETTINGS allow_experimental_lightweight_update = 1;
      ALTER TABLE target DELETE WHERE a = 0 SETTINGS mutations_sync = 2;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT a, hex(toString(users)) FROM target
      equal: SELECT 1, hex(toString(uniqExactState(8)))
