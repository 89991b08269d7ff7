# A throttled copy catches up while a client updates rows all over the table, at about 2.5 KiB a second.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target', 'r1') ORDER BY (id, account);
      CREATE TABLE target__pub_new (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedReplacingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 0 FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, maxBytesPerSecond: 200Ki, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 200
        sql: INSERT INTO target SELECT number * 7919 % 50000 AS id, id % 97, 1 FROM numbers({n} * 21, 21)
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT number, number % 97, number IN (SELECT number * 7919 % 50000 FROM numbers({n} * 21)) FROM numbers(50000)
