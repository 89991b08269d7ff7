# A CollapsingMergeTree gets a version that each cancelling row repeats. Merges are off, because only unmerged rows show that
# version.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (session UInt64, events UInt32, sign Int8)
        ENGINE = ReplicatedCollapsingMergeTree('/{db}/target', 'r1', sign) ORDER BY session
        SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (session UInt64, events UInt32, sign Int8)
        ENGINE = ReplicatedVersionedCollapsingMergeTree('/{db}/target__pub_new', 'r1', sign, events) ORDER BY session;
      INSERT INTO target SELECT number, 1, 1 FROM numbers(1000);
      INSERT INTO target SELECT number, 1, -1 FROM numbers(300);
      INSERT INTO target SELECT number, 2, 1 FROM numbers(300);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, 2, -1 FROM numbers(100)
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, if(number < 300, 2, 1), 1 FROM numbers(100, 900)
