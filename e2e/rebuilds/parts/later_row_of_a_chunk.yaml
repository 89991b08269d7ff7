# The later of two rows must win. The sort of an INSERT is not stable for rows that are nearly in order, as those of a reordered
# key are.
# proves: Y-2
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplacingMergeTree ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplacingMergeTree ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 0 FROM numbers(50000);
      INSERT INTO target SELECT number * 7919 % 50000 AS id, id % 97, 1 FROM numbers(168);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL WHERE amount = 1
      equal: SELECT number * 7919 % 50000 AS id, id % 97, 1 FROM numbers(168)
