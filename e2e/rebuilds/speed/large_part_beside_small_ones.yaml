# A writer's small parts get a chunk of their own, so that the large part is selected by its name alone.
# proves: Y-2, Y-5
steps:
  - sql: |
      CREATE TABLE raw (id UInt32, day UInt8) ENGINE = MergeTree PARTITION BY day ORDER BY id;
      CREATE TABLE target (site UInt8, hits UInt64) ENGINE = SummingMergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      SYSTEM STOP MERGES raw;
      INSERT INTO raw SELECT number, 1 FROM numbers(4500000);
      INSERT INTO raw SELECT number, 1 + number % 2 FROM numbers(10);
      CREATE MATERIALIZED VIEW from_raw TO target AS SELECT toUInt8(id % 97) AS site, count() AS hits FROM raw GROUP BY site;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT toUInt8(id % 97) AS site, count() AS hits FROM raw GROUP BY site
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT DISTINCT position(query, '`raw` WHERE _part IN (') > 0 FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query_kind = 'Insert' AND read_rows >= 4000000
      equal: SELECT 1
