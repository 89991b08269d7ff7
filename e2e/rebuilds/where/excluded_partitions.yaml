# Of the excluded partition, whose rows have 200 MB, only the column of the filter is read.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, site UInt32, day Date, body String)
        ENGINE = MergeTree PARTITION BY toYYYYMM(day) ORDER BY (id, site) SETTINGS index_granularity = 128;
      CREATE TABLE target__pub_new (id UInt64, site UInt32, day Date, body String)
        ENGINE = MergeTree PARTITION BY toYYYYMM(day) ORDER BY (site, id);
      INSERT INTO target SELECT number, number % 97, '2026-01-05', repeat('x', 1000) FROM numbers(200000);
      INSERT INTO target SELECT number, number % 97, '2026-02-05', '' FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, where: "day >= '2026-02-01'", accept: [LostHistory]}
  - expect: {status: Succeeded, has: ['"filtered":true', '"rowsLeftBehind":200000,']}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, number % 97, '2026-02-05', '' FROM numbers(1000)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_bytes), 20000000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND hasAny(tables, ['{db}.target', '{db}.target__pub_new'])
      equal: SELECT 1, 20000000
