# Without a version the last row of a key wins, so the copy must sort its rows as the new table does, here with DESC.
# proves: Y-2
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt32, round UInt32) ENGINE = ReplacingMergeTree ORDER BY id
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt32, round UInt32) ENGINE = ReplacingMergeTree ORDER BY id DESC
        SETTINGS allow_experimental_reverse_key = 1;
      INSERT INTO target SELECT number, 1 FROM numbers(20000);
      INSERT INTO target SELECT number, 2 FROM numbers(20000);
      INSERT INTO target SELECT number, 3 FROM numbers(20000);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows: {of: SELECT * FROM target FINAL, equal: "SELECT number, 3 FROM numbers(20000)"}
