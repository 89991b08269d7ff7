# The lookup finds the state that a cancelling row would miss.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (visit UInt64, site UInt32, sign Int8)
        ENGINE = CollapsingMergeTree(sign) ORDER BY visit SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (visit UInt64, site UInt32, sign Int8)
        ENGINE = CollapsingMergeTree(sign) ORDER BY (site, visit);
      INSERT INTO target SELECT number, number % 97, 1 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (5, 6, -1);
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["would both stay"]}
