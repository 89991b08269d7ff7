# Seven late rows merge with a small part that is copied. Only that part is copied again.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (page, day);
      INSERT INTO target SELECT '2026-03-01', cityHash64(number), 1 FROM numbers(100000);
      INSERT INTO target SELECT '2026-03-01', 1, 1;
      INSERT INTO target SELECT '2026-04-01', cityHash64(number), 1 FROM numbers(50000);
      INSERT INTO target SELECT '2026-04-01', 1, 1;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT '2026-03-01', number, 10 FROM numbers(7);
      OPTIMIZE TABLE target;
  - rows:
      of: |
        SELECT uniqExact(_part) FROM target
      equal: |
        SELECT 4
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM target GROUP BY day, page);
  - expect: {status: CaughtUp}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM target GROUP BY day, page)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 150009) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 150009
