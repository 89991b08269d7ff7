# The engine is not of the MergeTree family.
# proves: Y-16
steps:
  - sql: |
      CREATE TABLE target (id UInt64, user_id UInt32, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      INSERT INTO target SELECT number, intHash32(number) % 100000, toDateTime('2026-01-01', 'UTC') + number * 7919 % 6700000
        FROM numbers(20000);
  - rebuild:
      definition:
        sql: CREATE TABLE target (id UInt64, user_id UInt32, at DateTime) ENGINE = Memory
  - expect: {status: Blocked, error: ["definition.sql:", "MergeTree family"], untouched: true}
  - rows:
      of: SELECT count() FROM system.tables WHERE database = '{db}' AND startsWith(name, 'target__pub_')
      equal: SELECT 0
  - rows:
      of: SELECT count(), max(id) + 1 FROM target
      equal: SELECT 20000, 20000
