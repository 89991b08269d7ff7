# The TTL was cut from 90 to 15 days, and the old parts have kept their deadline. A new sorting key would delete their rows.
# proves: Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, tenant UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id
        TTL at + INTERVAL 90 DAY SETTINGS ttl_only_drop_parts = 1;
      INSERT INTO target SELECT number, number % 9, now() - INTERVAL if(number < 40000, 20 + number % 50, number % 10) DAY FROM numbers(50000);
      ALTER TABLE target MODIFY TTL at + INTERVAL 15 DAY SETTINGS materialize_ttl_after_modify = 0;
  - rebuild: {definition: {orderBy: "(tenant, at)"}}
  - expect: {status: Blocked, error: ["40000 rows", LostHistory], untouched: true}
  - rows:
      of: SELECT count() FROM target
      equal: SELECT 50000
  - change: {accept: [LostHistory]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count() FROM target WHERE id >= 40000
      equal: SELECT 10000
