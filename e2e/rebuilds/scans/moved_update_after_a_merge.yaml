# An update has another account than its row. After a merge, neither table finds that row by its own key.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 'open' FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (7, 8, 'paid');
      OPTIMIZE TABLE target FINAL;
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["differ in account"]}
