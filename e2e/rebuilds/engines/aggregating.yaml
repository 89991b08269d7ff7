# An AggregatingMergeTree gets its key in another order. The table twin gets the same inserts, and is never rebuilt.
# proves: Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, users AggregateFunction(uniq, UInt8))
        ENGINE = AggregatingMergeTree PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, users AggregateFunction(uniq, UInt8))
        ENGINE = AggregatingMergeTree PARTITION BY a % 2 ORDER BY (b, a);
      CREATE TABLE twin (a UInt32, b UInt32, users AggregateFunction(uniq, UInt8))
        ENGINE = AggregatingMergeTree PARTITION BY a % 2 ORDER BY (a, b);
      INSERT INTO target SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(0)) FROM numbers(1000);
      INSERT INTO twin SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(0)) FROM numbers(1000);
      INSERT INTO target SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(1)) FROM numbers(900);
      INSERT INTO twin SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(1)) FROM numbers(900);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(2)) FROM numbers(800);
      INSERT INTO twin SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(2)) FROM numbers(800);
      -- This merge combines copied rows with others.
      OPTIMIZE TABLE target FINAL;
      INSERT INTO target SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(3)) FROM numbers(700);
      INSERT INTO twin SELECT number, number % 7, initializeAggregation('uniqState', toUInt8(3)) FROM numbers(700);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(finalizeAggregation(users)) FROM target FINAL
      equal: SELECT count(), sum(finalizeAggregation(users)) FROM twin FINAL
