# One update in a large backlog has another account than its row.
# proves: Y-11
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, status String)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 'open' FROM numbers(20000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target SELECT number, number % 97 + (number = 4321), 'paid' FROM numbers(5000);
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["differ in account"]}
