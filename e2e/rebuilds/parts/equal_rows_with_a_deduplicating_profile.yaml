# The profile of the rebuildUser would drop the second of two equal inserts.
# proves: Y-2
steps:
  - sql: |
      ALTER USER {db}_rebuilder SETTINGS insert_deduplicate = 1, insert_deduplication_token = 'same';
      CREATE TABLE target (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY (id, account);
      CREATE TABLE target__pub_new (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT number, 1, 1 FROM numbers(100);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        afterChunk: 1
        sql: INSERT INTO target SELECT number, 1, 1 FROM numbers(100)
  - rows:
      of: SELECT id, sum(amount) FROM target GROUP BY id
      equal: SELECT number, 2 FROM numbers(100)
