# The bulk of every source comes before the first tail. What a plain source has got since then goes back with the tails.
# proves: Y-3, Y-12
steps:
  - sql: |
      CREATE TABLE target (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE target__pub_new (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page);
      CREATE TABLE raw_a (day Date, page UInt64, hits SimpleAggregateFunction(sum, UInt64))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/raw_a', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE raw_b (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/raw_b', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000;
      CREATE TABLE raw_c (day Date, page UInt64, hits UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/raw_c', 'r1') PARTITION BY toYYYYMM(day) ORDER BY (day, page);
      CREATE MATERIALIZED VIEW from_raw_a TO target AS SELECT day, page, sum(hits) AS hits FROM raw_a GROUP BY day, page;
      CREATE MATERIALIZED VIEW from_raw_b TO target AS SELECT day, page, sum(hits) AS hits FROM raw_b GROUP BY day, page;
      CREATE MATERIALIZED VIEW from_raw_c TO target AS SELECT day, page, sum(hits) AS hits FROM raw_c GROUP BY day, page;
      INSERT INTO raw_a SELECT '2026-03-01', cityHash64(number), 1 FROM numbers(20000);
      INSERT INTO raw_a SELECT '2026-03-01', 1, 1;
      INSERT INTO raw_b SELECT '2026-03-01', cityHash64(number), 1 FROM numbers(21000);
      INSERT INTO raw_b SELECT '2026-03-01', 1, 1;
      INSERT INTO raw_c SELECT '2026-03-01', cityHash64(number), 1 FROM numbers(9000);
      INSERT INTO raw_c SELECT '2026-03-01', 1, 1;
  - rebuild: {candidate: target__pub_new, backfill: {}, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO raw_c SELECT '2026-03-01', number, 100 FROM numbers(3);
      OPTIMIZE TABLE raw_c FINAL;
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO raw_a SELECT '2026-03-01', number, 10 FROM numbers(7);
      OPTIMIZE TABLE raw_a;
      SYSTEM SYNC REPLICA raw_a;
  - rows:
      of: |
        SELECT uniqExact(_part) FROM raw_a WHERE day = '2026-03-01'
      equal: |
        SELECT 2
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM target GROUP BY day, page)
      equal: |
        SELECT count(), sum(cityHash64(*)) FROM (SELECT day, page, sum(hits) FROM (FROM raw_a SELECT * UNION ALL FROM raw_b SELECT * UNION ALL FROM raw_c SELECT *) GROUP BY day, page)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT greatest(sum(written_rows), 50017) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
      equal: |
        SELECT 50017
