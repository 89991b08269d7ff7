# The keys are scanned, and the deleted rows would tie with the others.
# proves: Y-2, Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, version UInt64, amount String) ENGINE = MergeTree ORDER BY (id, amount);
      CREATE TABLE target__pub_new (id UInt64, version UInt64, amount String) ENGINE = ReplacingMergeTree(version) ORDER BY id;
      INSERT INTO target SELECT id, version, arrayJoin([amount, 'none'])
        FROM (SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500));
      DELETE FROM target WHERE amount = 'none';
  - rebuild: {candidate: target__pub_new, maxChunkRows: 5000, accept: [Deduplication, ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT id, version, toString(amount) FROM target
      equal: SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500)
