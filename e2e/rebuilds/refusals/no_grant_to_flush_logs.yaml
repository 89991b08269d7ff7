# The operator cannot find the newest writers without SYSTEM FLUSH LOGS.
# proves: Y-1, Y-9
steps:
  - sql: |
      CREATE TABLE target (id UInt64, user_id UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, user_id UInt32, at DateTime)
        ENGINE = MergeTree PARTITION BY user_id % 2 ORDER BY (user_id, at);
      INSERT INTO target SELECT number, intHash32(number) % 100000, toDateTime('2026-01-01', 'UTC') + number * 7919 % 6700000
        FROM numbers(20000);
      REVOKE SYSTEM FLUSH LOGS ON *.* FROM {db}_operator;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["SYSTEM FLUSH LOGS failed"], untouched: true}
