# The comparison would show joined keys, so the scan groups only a sample, and reads the table once.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = MergeTree ORDER BY at SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = ReplacingMergeTree(version) ORDER BY id;
      INSERT INTO target SELECT cityHash64(number), number, 1, 'open' FROM numbers(400000);
  - sql: |
      CREATE TABLE wanted ENGINE = Memory AS
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT * FROM target FINAL)
      equal: |
        SELECT * FROM wanted
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT count() > 0, greatest(sum(read_rows), 400000) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish' AND query LIKE '%__our_variant%' AND read_rows > 0
      equal: |
        SELECT 1, 400000
