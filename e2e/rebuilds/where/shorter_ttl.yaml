# The filter needs LostHistory, which also allows a shorter TTL. The warnings count both losses.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 30 DAY;
      INSERT INTO target SELECT number, now() - INTERVAL if(number < 7200, 60, 1) DAY FROM numbers(10000);
  - rebuild: {candidate: target__pub_new, where: id < 9000, accept: [LostHistory], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [about 1000 of 10000 rows do not match, about 7200 of 10000 rows are past the new TTL]}
