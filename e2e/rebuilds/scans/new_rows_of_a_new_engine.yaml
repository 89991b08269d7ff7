# The target is not sorted by the new key, so a new row is looked up in the candidate.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = MergeTree ORDER BY at SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = ReplacingMergeTree(version) ORDER BY id;
      INSERT INTO target SELECT cityHash64(number), number, 1, 'open' FROM numbers(300000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      CREATE TABLE since ENGINE = Memory AS SELECT now64(6) AS at;
      INSERT INTO target VALUES (1, 900000, 1, 'open');
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target);
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 50000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0 AND event_time_microseconds > (SELECT at FROM since)
      equal: |
        SELECT 1, 50000
