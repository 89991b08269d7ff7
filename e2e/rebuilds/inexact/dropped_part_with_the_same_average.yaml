# A merge hides a dropped part, without which the average is the same but has fewer rows.
# proves: Y-15
steps:
  # Each version then gives an inserted part the same name.
  - settings: {optimize_on_insert: "0"}
  - sql: |
      CREATE TABLE target (a UInt8, b UInt8, mean AggregateFunction(avg, UInt8)) ENGINE = AggregatingMergeTree ORDER BY (a, b)
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (a UInt8, b UInt8, mean AggregateFunction(avg, UInt8)) ENGINE = AggregatingMergeTree ORDER BY (b, a);
      INSERT INTO target SELECT 1, 1, avgState(5);
      INSERT INTO target SELECT 1, 1, avgState(5) FROM numbers(100);
      INSERT INTO target SELECT 1, 1, avgState(5) FROM numbers(2);
  - rebuild: {candidate: target__pub_new, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      ALTER TABLE target DROP PART 'all_2_2_0';
      OPTIMIZE TABLE target FINAL SETTINGS optimize_throw_if_noop = 1;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT hex(toString(avgMergeState(mean))) FROM target
      equal: SELECT hex(toString(avgState(5))) FROM numbers(3)
