# The key gains a leading column. Three updates and a new key are looked up by the key of each table.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 'open' FROM numbers(500000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      CREATE TABLE since ENGINE = Memory AS SELECT now64(6) AS at;
      INSERT INTO target VALUES (7, 7, 'paid'), (97000, 0, 'paid'), (970, 0, 'paid'), (600000, 3, 'open');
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
        SELECT count() > 0, greatest(sum(read_rows), 100000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0 AND event_time_microseconds > (SELECT at FROM since)
      equal: |
        SELECT 1, 100000
