# A partition key lacks its toYYYYMM. The warning comes before the copy, which the missing LostHistory holds back here.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, site UInt32, at DateTime('UTC')) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, site UInt32, at DateTime('UTC'))
        ENGINE = MergeTree PARTITION BY toStartOfMinute(at) ORDER BY id;
      CREATE TABLE target__pub_seconds (id UInt64, site UInt32, at DateTime('UTC'))
        ENGINE = MergeTree PARTITION BY at ORDER BY id;
      INSERT INTO target SELECT number, number % 97, toDateTime('2026-01-01', 'UTC') + number * 6 FROM numbers(20000);
  - rebuild: {candidate: target__pub_new, where: "id > 0"}
  - expect: {status: Blocked, warnings: [partitions, PARTITION BY], has: ['"oldPartitions":1', newPartitions], untouched: true}
  - rebuild: {candidate: target__pub_seconds, where: "id > 0", accept: [LostHistory]}
  - expect: {status: Blocked, error: [--undo, ManyPartitions], untouched: true}
