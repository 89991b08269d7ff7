# The TTL was cut from 200 to 30 days, and the old parts have kept their deadline. The new TTL is spelt otherwise, is too short to keep
# their rows, or ends a few hours sooner.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 200 DAY;
      INSERT INTO target (id, at) SELECT number, now() - INTERVAL number % 100 * 24 + 12 HOUR FROM numbers(10000);
      ALTER TABLE target MODIFY TTL at + INTERVAL 30 DAY SETTINGS materialize_ttl_after_modify = 0;
      CREATE TABLE target__pub_precise (id UInt64, at DateTime64(3)) ENGINE = MergeTree ORDER BY id TTL toDateTime(at) + INTERVAL 30 DAY;
      CREATE TABLE target__pub_longer (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 45 DAY;
      CREATE TABLE target__pub_shorter (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id TTL at + INTERVAL 714 HOUR;
  - rebuild: {candidate: target__pub_precise, accept: [ChangedColumns]}
  - expect: {status: Blocked, error: ["7000 rows", LostHistory], untouched: true}
  - rebuild: {candidate: target__pub_longer}
  - expect: {status: Blocked, error: ["5500 rows", LostHistory], untouched: true}
  - rebuild: {candidate: target__pub_shorter}
  - expect: {status: Blocked, error: ["7000 rows", LostHistory], untouched: true}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 10000
