# An attached part keeps the block numbers of its first table, and a merge hides where it was. Its rows look older than they
# are. The table twin gets the same inserts, and is never rebuilt.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, day Date) ENGINE = MergeTree ORDER BY (a, b) TTL day + INTERVAL 1 YEAR;
      CREATE TABLE target__pub_new (a UInt32, b UInt32, day Date) ENGINE = MergeTree ORDER BY (b, a) TTL day + INTERVAL 1 YEAR;
      CREATE TABLE loaded (a UInt32, b UInt32, day Date)
        ENGINE = MergeTree ORDER BY (a, b) TTL day + INTERVAL 1 YEAR SETTINGS enable_block_number_column = 1;
      CREATE TABLE twin (a UInt32, b UInt32, day Date) ENGINE = MergeTree ORDER BY (a, b) TTL day + INTERVAL 1 YEAR;
      INSERT INTO loaded SELECT number, 0, today() FROM numbers(1000);
      INSERT INTO twin SELECT number, 0, today() FROM numbers(1000);
      INSERT INTO loaded SELECT number, 1, today() FROM numbers(900);
      INSERT INTO twin SELECT number, 1, today() FROM numbers(900);
      INSERT INTO loaded SELECT number, 2, today() FROM numbers(800);
      INSERT INTO twin SELECT number, 2, today() FROM numbers(800);
      INSERT INTO loaded SELECT number, 3, today() FROM numbers(700);
      INSERT INTO twin SELECT number, 3, today() FROM numbers(700);
      INSERT INTO loaded SELECT number, 4, today() FROM numbers(600);
      INSERT INTO twin SELECT number, 4, today() FROM numbers(600);
      OPTIMIZE TABLE loaded FINAL;
      INSERT INTO target SELECT number, 5, today() FROM numbers(500);
      INSERT INTO twin SELECT number, 5, today() FROM numbers(500);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      ALTER TABLE target ATTACH PARTITION tuple() FROM loaded;
      INSERT INTO target SELECT number, 6, today() FROM numbers(400);
      INSERT INTO twin SELECT number, 6, today() FROM numbers(400);
      OPTIMIZE TABLE target FINAL;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), sum(cityHash64(*)) FROM target
      equal: SELECT count(), sum(cityHash64(*)) FROM twin
