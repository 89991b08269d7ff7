# A MergeTree becomes a ReplacingMergeTree. The table twin gets the same inserts, and is never rebuilt.
# proves: Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = ReplacingMergeTree(v) PARTITION BY a % 2 ORDER BY (b, a);
      CREATE TABLE twin (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = ReplacingMergeTree(v) PARTITION BY a % 2 ORDER BY (a, b);
      INSERT INTO target SELECT number, number % 7, 0, 'text 0', number % 5 = 0 FROM numbers(1000);
      INSERT INTO twin SELECT number, number % 7, 0, 'text 0', number % 5 = 0 FROM numbers(1000);
      INSERT INTO target SELECT number, number % 7, 1, 'text 1', number % 5 = 1 FROM numbers(900);
      INSERT INTO twin SELECT number, number % 7, 1, 'text 1', number % 5 = 1 FROM numbers(900);
  - rebuild: {candidate: target__pub_new, accept: [Deduplication], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, number % 7, 2, 'text 2', number % 5 = 2 FROM numbers(800);
      INSERT INTO twin SELECT number, number % 7, 2, 'text 2', number % 5 = 2 FROM numbers(800);
      -- This merge combines copied rows with others.
      OPTIMIZE TABLE target FINAL;
      INSERT INTO target SELECT number, number % 7, 3, 'text 3', number % 5 = 3 FROM numbers(700);
      INSERT INTO twin SELECT number, number % 7, 3, 'text 3', number % 5 = 3 FROM numbers(700);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(cityHash64(*)) FROM target FINAL
      equal: SELECT count(), sum(cityHash64(*)) FROM twin FINAL
