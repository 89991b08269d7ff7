# An insert passes the view without an index. A backfill must not let the source's index judge the view's condition.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (service String, id UInt64) ENGINE = MergeTree ORDER BY (service, id);
      INSERT INTO raw SELECT ['api', 'test-1', 'test-22', 'test-runner', 'web'][number % 5 + 1], number FROM numbers(200000);
      CREATE TABLE target (service String, hits UInt64) ENGINE = SummingMergeTree ORDER BY service;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW from_raw TO target AS
        SELECT service, count() AS hits FROM raw WHERE NOT match(service, '^test-[0-9]+$') GROUP BY service;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT arrayJoin(['api', 'test-runner', 'web']), 40000
