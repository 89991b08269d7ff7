# A state is cancelled, and the next has another site. Each table is searched by its own key.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (visit UInt64, site UInt32, sign Int8)
        ENGINE = CollapsingMergeTree(sign) ORDER BY visit SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (visit UInt64, site UInt32, sign Int8)
        ENGINE = CollapsingMergeTree(sign) ORDER BY (site, visit);
      INSERT INTO target SELECT number, number % 97, 1 FROM numbers(300000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      CREATE TABLE since ENGINE = Memory AS SELECT now64(6) AS at;
      INSERT INTO target VALUES (5, 5, -1), (5, 6, 1);
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL);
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
        SELECT count() > 0, greatest(sum(read_rows), 60000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0 AND event_time_microseconds > (SELECT at FROM since)
      equal: |
        SELECT 1, 60000
