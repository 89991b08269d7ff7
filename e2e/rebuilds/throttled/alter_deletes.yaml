# A throttled copy catches up while a client runs ALTER DELETE. That stops before the switch, whose audit it would fail.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY (id, account);
      CREATE TABLE target__pub_new (id UInt64, account UInt64, amount UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (account, id);
      INSERT INTO target SELECT number, number % 97, 0 FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, maxBytesPerSecond: 200Ki, accept: [ChangedColumns], cutover: Manual}
  - expect:
      status: CaughtUp
      meanwhile:
        everyMilliseconds: 4000
        sql: ALTER TABLE target DELETE WHERE id = {n} * 7919 % 50000
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: |
        SELECT number, number % 97, 0 FROM numbers(50000) WHERE number NOT IN (SELECT number * 7919 % 50000 FROM numbers({n}))
