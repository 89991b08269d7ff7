# An expression renames a column.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, uid String) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, user_id String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, hex(number) FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, dropColumns: [uid], columns: {user_id: uid}, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, hex(number) FROM numbers(1000, 100)
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, hex(number) FROM numbers(1100)
