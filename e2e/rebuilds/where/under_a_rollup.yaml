# The rollup would still count the rows that the filter leaves out.
# proves: Y-18, N-10
steps:
  - sql: |
      CREATE TABLE target (id UInt64, kind String, cents UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE totals (kind String, cents UInt64) ENGINE = SummingMergeTree ORDER BY kind;
      CREATE MATERIALIZED VIEW to_totals TO totals AS SELECT kind, sum(cents) AS cents FROM target GROUP BY kind;
      INSERT INTO target SELECT number, ['bot', 'person'][number % 2 + 1], 100 FROM numbers(100);
  - rebuild: {candidate: target__pub_new, where: "kind != 'bot'", accept: [LostHistory]}
  - expect: {status: Blocked, error: [totals, StaleViews], untouched: true}
  - change: {accept: [LostHistory, StaleViews]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT kind, count() FROM target GROUP BY kind
      equal: SELECT 'person', 50
