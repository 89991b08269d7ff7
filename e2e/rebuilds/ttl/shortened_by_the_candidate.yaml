# A candidate of the author's own needs no accepted risk for a shorter TTL, but the warning counts its rows.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 30 DAY;
      INSERT INTO target SELECT number, now() - INTERVAL if(number < 7200, 60, 1) DAY FROM numbers(9000);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp, warnings: [about 7200 of 9000 rows are past the new TTL]}
