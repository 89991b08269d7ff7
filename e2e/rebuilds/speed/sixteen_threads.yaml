# The copy, the scan and the comparison get the threads. A sorted chunk keeps one insert thread.
# proves: Y-2
steps:
  - sql: |
      CREATE TABLE target (id UInt64, site UInt32, state UInt64) ENGINE = ReplacingMergeTree ORDER BY (site, id);
      CREATE TABLE target__pub_new (id UInt64, site UInt32, state UInt64) ENGINE = ReplacingMergeTree ORDER BY id;
      INSERT INTO target SELECT number, number % 97, 1 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, maxThreads: 16}
  - expect: {status: Succeeded, has: ['"threads":16'], lacks: [lowered]}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, number % 97, 1 FROM numbers(1000)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT DISTINCT Settings['max_threads'], toUInt8OrZero(Settings['max_insert_threads']) <= 1 FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND query_kind = 'Insert' AND written_rows > 0
      equal: SELECT 16, 1
  - rows:
      of: |
        SELECT DISTINCT Settings['max_threads'] FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND query LIKE '%__our_variant%' AND read_rows > 0
      equal: SELECT 16
  - rows:
      of: |
        SELECT DISTINCT Settings['max_threads'], Settings['max_final_threads'] FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND query LIKE '%__our_differs%' AND read_rows > 0
      equal: SELECT 16, 16
