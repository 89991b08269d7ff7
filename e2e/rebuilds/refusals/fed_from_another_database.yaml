# A view feeds the target from a database that the access entry does not name.
# proves: Y-1, Y-4
steps:
  - sql: |
      CREATE TABLE target (id UInt64, user_id UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, user_id UInt32, at DateTime)
        ENGINE = MergeTree PARTITION BY user_id % 2 ORDER BY (user_id, at);
      INSERT INTO target SELECT number, intHash32(number) % 100000, toDateTime('2026-01-01', 'UTC') + number * 7919 % 6700000
        FROM numbers(20000);
      CREATE DATABASE {db}_other;
      CREATE TABLE {db}_other.source (id UInt64, user_id UInt32, at DateTime) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW feed TO target AS SELECT * FROM {db}_other.source;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["has no access to"], untouched: true}
