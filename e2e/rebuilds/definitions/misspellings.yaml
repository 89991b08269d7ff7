# The status names the mistake in the author's own words, and has nothing of the server's message.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, number FROM numbers(100);
  - rebuild:
      definition:
        sql: |
          CREATE TABLE target (id Uint32, at DateTime) ENGINE = MergeTree ORDER BY at
  - expect: {status: Failed, error: [Uint32], notInError: [Maybe, query_log], untouched: true}
  - rebuild: {definition: {partitionBy: toYYYMM(at)}}
  - expect: {status: Failed, error: [toYYYMM], notInError: [Maybe, query_log], untouched: true}
  - rebuild:
      definition:
        sql: |
          CREATE TABLE target (
            id UInt64
            at DateTime
          ) ENGINE = MergeTree ORDER BY at
  - expect: {status: Blocked, error: ["in line 3"], notInError: [Expected, query_log], untouched: true}
