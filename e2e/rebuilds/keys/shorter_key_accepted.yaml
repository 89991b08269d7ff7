# A shorter key joins rows, and the highest version wins.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt32, name String, version UInt32, gone UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1', version) ORDER BY (id, account, name);
      CREATE TABLE target__pub_new (id UInt64, account UInt32, name String, version UInt32, gone UInt8)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1', version) ORDER BY id;
      INSERT INTO target SELECT number, 9, 'third', 3, 0 FROM numbers(100);
      INSERT INTO target SELECT number, number % 7 + 1, 'first', 1, 0 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, accept: [Deduplication, ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, 8, 'second', 2, 0 FROM numbers(200)
  - rows:
      of: SELECT id, name FROM target FINAL
      equal: SELECT number, multiIf(number < 100, 'third', number < 200, 'second', 'first') FROM numbers(1000)
