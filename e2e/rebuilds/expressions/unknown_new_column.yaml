# The expression is for a column that the candidate lacks.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE target (id UInt64, uid String) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, uid String, user_id String, shown String ALIAS upper(uid))
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, hex(number) FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, columns: {userid: uid}, accept: [ChangedColumns]}
  - expect:
      status: Blocked
      error: [userid]
      untouched: true
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, hex(number) FROM numbers(1000, 100)
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, hex(number) FROM numbers(1100)
