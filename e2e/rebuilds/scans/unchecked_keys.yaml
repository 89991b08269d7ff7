# The preview offers UncheckedKeys for a large table. With that risk, the last rows are not scanned, so an update that
# moves to another account leaves its old row.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 'open' FROM numbers(400000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [add UncheckedKeys to spec.accept]}
  - sql: |
      CREATE TABLE since ENGINE = Memory AS SELECT now64(6) AS at;
  - sql: |
      INSERT INTO target VALUES (7, 8, 'paid');
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target);
  - change: {accept: [ChangedColumns, UncheckedKeys], cutover: Automatic}
  - expect: {status: Succeeded, warnings: [without a scan]}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0 AND event_time_microseconds > (SELECT at FROM since)
      equal: |
        SELECT 0
