# A table whose TTL deletes some rows gets a partition key. The table twin gets the same inserts, and is never rebuilt.
# proves: Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, day Date) ENGINE = MergeTree ORDER BY a TTL day + INTERVAL 1 YEAR WHERE b > 0;
      CREATE TABLE target__pub_new (a UInt32, b UInt32, day Date)
        ENGINE = MergeTree PARTITION BY b ORDER BY a TTL day + INTERVAL 1 YEAR WHERE b > 0;
      CREATE TABLE twin (a UInt32, b UInt32, day Date) ENGINE = MergeTree ORDER BY a TTL day + INTERVAL 1 YEAR WHERE b > 0;
      INSERT INTO target SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(1000);
      INSERT INTO twin SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(1000);
      INSERT INTO target SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(900);
      INSERT INTO twin SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(900);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(800);
      INSERT INTO twin SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(800);
      -- This merge combines copied rows with others.
      OPTIMIZE TABLE target FINAL;
      INSERT INTO target SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(700);
      INSERT INTO twin SELECT number, number % 7, today() - 1000 * (number % 2) FROM numbers(700);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(cityHash64(*)) FROM target WHERE b = 0 OR day > today() - 9
      equal: SELECT count(), sum(cityHash64(*)) FROM twin WHERE b = 0 OR day > today() - 9
