# A merge hides a dropped part, whose amount is less than rounding could explain.
# proves: Y-15
steps:
  # Each version then gives an inserted part the same name.
  - settings: {optimize_on_insert: "0"}
  - sql: |
      CREATE TABLE target (a UInt8, b UInt8, revenue Float32) ENGINE = SummingMergeTree ORDER BY (a, b)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (a UInt8, b UInt8, revenue Float32) ENGINE = SummingMergeTree ORDER BY (b, a);
      INSERT INTO target VALUES (1, 1, 5000);
      INSERT INTO target VALUES (1, 1, 2);
      INSERT INTO target VALUES (1, 1, 1000);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      ALTER TABLE target DROP PART 'all_2_2_0';
      OPTIMIZE TABLE target FINAL SETTINGS optimize_throw_if_noop = 1;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT sum(revenue) FROM target
      equal: SELECT 6000
