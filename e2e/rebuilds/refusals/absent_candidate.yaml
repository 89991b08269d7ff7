# Nobody has created the candidate.
# proves: Y-1, Y-2
steps:
  - sql: |
      CREATE TABLE target (id UInt64, user_id UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      INSERT INTO target SELECT number, intHash32(number) % 100000, toDateTime('2026-01-01', 'UTC') + number * 7919 % 6700000
        FROM numbers(20000);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["target__pub_new does not exist"], untouched: true}
