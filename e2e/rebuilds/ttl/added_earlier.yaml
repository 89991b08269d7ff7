# A TTL with a condition was added without materializing it, so no part has a deadline. Once the target has applied it, nothing is
# lost.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, tenant UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      INSERT INTO target SELECT number, number % 9, now() - INTERVAL if(number < 40000, 20 + number % 50, number % 10) DAY FROM numbers(50000);
      ALTER TABLE target MODIFY TTL toDate(at) + INTERVAL 15 DAY WHERE id % 2 = 0 SETTINGS materialize_ttl_after_modify = 0;
      CREATE TABLE target__pub_new (id UInt64, tenant UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY tenant
        TTL toDate(at) + INTERVAL 15 DAY WHERE id % 2 = 0;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["20000 rows", LostHistory], untouched: true}
  - sql: ALTER TABLE target MATERIALIZE TTL
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 30000
