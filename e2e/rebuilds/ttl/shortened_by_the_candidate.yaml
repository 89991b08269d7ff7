# A candidate of the author's own needs the risk for a shorter TTL too, and the warning counts its rows. A longer TTL needs none,
# unless `columns` changes the time that it reads.
# proves: Y-16, Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 90 DAY;
      CREATE TABLE target__pub_new (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 30 DAY;
      CREATE TABLE target__pub_longer (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 100 DAY;
      INSERT INTO target SELECT number, now() - INTERVAL if(number < 7200, 60, 1) DAY FROM numbers(9000);
  - rebuild: {candidate: target__pub_longer, columns: {at: at - INTERVAL 50 DAY}}
  - expect: {status: Blocked, error: ["candidate: its TTL", LostHistory], untouched: true}
  - rebuild: {candidate: target__pub_longer}
  - expect: {status: Succeeded}
  - rebuild: {candidate: target__pub_new}
  - expect:
      status: Blocked
      error: ["candidate: its TTL", LostHistory]
      warnings: [about 7200 of 9000 rows are past the new TTL]
      untouched: true
  - rows: {of: SELECT count() FROM target, equal: SELECT 9000}
  - change: {accept: [LostHistory]}
  - expect: {status: Succeeded}
  - rows: {of: SELECT count() FROM target, equal: SELECT 1800}
