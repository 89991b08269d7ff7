# The lookup finds a sum which would overflow.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (host UInt32, page UInt32, hits UInt16)
        ENGINE = SummingMergeTree(hits) ORDER BY (host, page) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (host UInt32, page UInt32, hits UInt16)
        ENGINE = SummingMergeTree(hits) ORDER BY page;
      INSERT INTO target SELECT number % 97, number, 40000 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns, Deduplication], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      INSERT INTO target VALUES (1, 5, 40000);
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: ["the type of hits"]}
