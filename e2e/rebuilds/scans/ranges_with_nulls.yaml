# NULL is in no range, so the ranges end before that column, and every key is compared.
# proves: Y-11, Y-15
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (team UInt8, person Nullable(UInt32), id UInt32, version UInt32)
        ENGINE = MergeTree ORDER BY (team, person, id) SETTINGS index_granularity = 1024, allow_nullable_key = 1;
      CREATE TABLE target__pub_new (team UInt8, person Nullable(UInt32), id UInt32, version UInt32)
        ENGINE = ReplacingMergeTree(version) ORDER BY (team, person, id) SETTINGS index_granularity = 1024, allow_nullable_key = 1;
      INSERT INTO target WITH intDiv(number, 2) AS n
        SELECT n % 4, nullIf(n % 7, 3), n, number % 2 FROM numbers(300000);
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target WHERE version = 1);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication]}
  - expect: {status: Succeeded, has: ['"rows":150000,']}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
