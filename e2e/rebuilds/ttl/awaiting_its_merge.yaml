# Expired rows that only wait for a merge need no risk, and the status counts them. A deadline of 0 or after 2106 never ends, so
# those rows are compared.
# proves: Y-15
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, expires DateTime64(0)) ENGINE = ReplacingMergeTree ORDER BY id TTL expires;
      CREATE TABLE target__pub_new (id UInt64, expires DateTime64(0)) ENGINE = ReplacingMergeTree PARTITION BY id % 2 ORDER BY id TTL expires;
      SYSTEM STOP TTL MERGES target;
      INSERT INTO target SELECT number, multiIf(number < 10, now64(0) - 60, number < 30, toDateTime64(0, 0), toDateTime64('2120-01-01', 0))
        FROM numbers(100);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded, has: ['"rows":90', '"rowsExpiring":10']}
  - rows:
      of: SELECT count() FROM target WHERE id >= 10
      equal: SELECT 90
