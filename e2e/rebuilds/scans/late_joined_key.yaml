# The lookup finds the key of a new row in the candidate.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = MergeTree ORDER BY at SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, at UInt32, version UInt32, status String)
        ENGINE = ReplacingMergeTree(version) ORDER BY id;
      INSERT INTO target SELECT cityHash64(number), number, 1, 'open' FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT cityHash64(toUInt64(5)), 900000, 2, 'paid';
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["some rows have the same sorting key"]}
