# These rows could expire before a long copy is compared, so each chunk has checksums.
# proves: Y-2, Y-5
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, site UInt32, at DateTime)
        ENGINE = MergeTree PARTITION BY id % 4 ORDER BY (id, site) TTL at + INTERVAL 3 DAY;
      CREATE TABLE target__pub_new (id UInt64, site UInt32, at DateTime)
        ENGINE = MergeTree PARTITION BY id % 4 ORDER BY (site, id) TTL at + INTERVAL 3 DAY;
      INSERT INTO target SELECT number, number % 97, now() FROM numbers(4000);
      OPTIMIZE TABLE target FINAL;
      CREATE TABLE wanted ENGINE = Memory AS SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT least(sum(read_rows), 4000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND has(tables, '{db}.target') AND query LIKE '%count() AS __our_rows, sum(%' AND query NOT LIKE '%__our_stored%'
      equal: SELECT 4000
