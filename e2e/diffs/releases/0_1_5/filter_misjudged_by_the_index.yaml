# The index skipped the rows of test-runner, which match the filter.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (service String, id UInt64) ENGINE = MergeTree ORDER BY (service, id) SETTINGS index_granularity = 64;
    CREATE TABLE t AS t__retired_0123456789abcdef;
    INSERT INTO t__retired_0123456789abcdef SELECT ['api', 'test-1', 'test-22', 'test-runner', 'web'][number % 5 + 1], number FROM numbers(2500);
    INSERT INTO t SELECT * FROM t__retired_0123456789abcdef WHERE service IN ('api', 'web');
- diff: $db.t --retained --where "NOT match(service, '^test-[0-9]+$')"
  exit: 1
  counts: [500, 0, 0]
