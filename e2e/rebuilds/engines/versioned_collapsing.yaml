# A VersionedCollapsingMergeTree gets its key in another order. The table twin gets the same inserts, and is never rebuilt.
# proves: Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, sign Int8, v UInt8)
        ENGINE = VersionedCollapsingMergeTree(sign, v) PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, sign Int8, v UInt8)
        ENGINE = VersionedCollapsingMergeTree(sign, v) PARTITION BY a % 2 ORDER BY (b, a);
      CREATE TABLE twin (a UInt32, b UInt32, sign Int8, v UInt8)
        ENGINE = VersionedCollapsingMergeTree(sign, v) PARTITION BY a % 2 ORDER BY (a, b);
      INSERT INTO target SELECT number, number % 7, if(0 % 2, -1, 1), intDiv(0, 2) FROM numbers(1000);
      INSERT INTO twin SELECT number, number % 7, if(0 % 2, -1, 1), intDiv(0, 2) FROM numbers(1000);
      INSERT INTO target SELECT number, number % 7, if(1 % 2, -1, 1), intDiv(1, 2) FROM numbers(900);
      INSERT INTO twin SELECT number, number % 7, if(1 % 2, -1, 1), intDiv(1, 2) FROM numbers(900);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, number % 7, if(2 % 2, -1, 1), intDiv(2, 2) FROM numbers(800);
      INSERT INTO twin SELECT number, number % 7, if(2 % 2, -1, 1), intDiv(2, 2) FROM numbers(800);
      -- This merge combines copied rows with others.
      OPTIMIZE TABLE target FINAL;
      INSERT INTO target SELECT number, number % 7, if(3 % 2, -1, 1), intDiv(3, 2) FROM numbers(700);
      INSERT INTO twin SELECT number, number % 7, if(3 % 2, -1, 1), intDiv(3, 2) FROM numbers(700);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(cityHash64(*)) FROM target FINAL
      equal: SELECT count(), sum(cityHash64(*)) FROM twin FINAL
