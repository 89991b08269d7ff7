# The key gains a column. Tombstones repeat its value, so they still delete their rows.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, name String, version UInt32, gone UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1', version, gone) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, account UInt32, name String, version UInt32, gone UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1', version, gone) ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 7 + 1, 'first', 1, 0 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, number % 7 + 1, '', 2, 1 FROM numbers(100)
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, number % 7 + 1, 'first', 1, 0 FROM numbers(100, 900)
