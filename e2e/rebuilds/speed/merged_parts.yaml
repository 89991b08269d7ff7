# Merged parts are copied without a sort, and only the first of four chunks has checksums.
# proves: Y-2, Y-5
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, site UInt32, state UInt64)
        ENGINE = ReplacingMergeTree PARTITION BY id % 4 ORDER BY (id, site);
      CREATE TABLE target__pub_new (id UInt64, site UInt32, state UInt64)
        ENGINE = ReplacingMergeTree PARTITION BY id % 4 ORDER BY (site, id);
      INSERT INTO target SELECT number, number % 97, 1 FROM numbers(4000);
      OPTIMIZE TABLE target FINAL;
      CREATE TABLE wanted ENGINE = Memory AS SELECT * FROM target FINAL;
  - rebuild: {candidate: target__pub_new, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT least(sum(read_rows), 4000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND has(tables, '{db}.target') AND query LIKE '%count() AS __our_rows, sum(%' AND query NOT LIKE '%__our_stored%'
      equal: SELECT 1000
  - rows:
      of: |
        SELECT DISTINCT query LIKE '% ORDER BY %' FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND query_kind = 'Insert' AND written_rows > 0
      equal: SELECT 0
