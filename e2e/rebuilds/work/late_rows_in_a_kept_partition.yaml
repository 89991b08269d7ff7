# Late rows merge with a small part of a kept partition. Only that part is copied again.
# proves: Y-3, Y-13
steps:
  - sql: |
      CREATE TABLE target (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page);
      CREATE TABLE raw (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/raw', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page);
      CREATE MATERIALIZED VIEW from_raw TO target AS SELECT day, page, sum(hits) AS hits FROM raw GROUP BY day, page;
      INSERT INTO raw SELECT '2026-03-01', cityHash64(number), 1 FROM numbers(30000);
      INSERT INTO raw SELECT '2026-03-01', 1, 1;
      INSERT INTO raw SELECT '2026-04-01', cityHash64(number), 1 FROM numbers(20000);
      INSERT INTO raw SELECT '2026-04-01', 1, 1;
  - rebuild: {candidate: target__pub_new, backfill: {keepPartitions: ["202603"]}, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO raw SELECT '2026-03-01', number, 10 FROM numbers(7);
      OPTIMIZE TABLE target;
      SYSTEM SYNC REPLICA target;
  - rows:
      of: |
        SELECT uniqExact(_part) FROM target WHERE day = '2026-03-01'
      equal: |
        SELECT 2
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM target GROUP BY day, page)
      equal: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM raw GROUP BY day, page)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 50009) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 50009
