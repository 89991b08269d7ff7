# The rollup would add the new units to the old ones. A column that no view reads needs no risk.
# proves: Y-1, N-10
steps:
  - sql: |
      CREATE TABLE target (id UInt64, kind String, note String, cents UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE target__pub_next AS target;
      CREATE TABLE totals (kind String, cents UInt64) ENGINE = SummingMergeTree ORDER BY kind;
      CREATE MATERIALIZED VIEW to_totals TO totals AS SELECT kind, sum(cents) AS cents FROM target GROUP BY kind;
      INSERT INTO target SELECT number, 'sale', 'paid', 100 FROM numbers(100);
  - rebuild: {candidate: target__pub_new, columns: {note: upper(note)}}
  - expect: {status: Succeeded}
  - rebuild: {candidate: target__pub_next, columns: {cents: cents * 10}}
  - expect: {status: Blocked, error: [totals, StaleViews]}
  - rows:
      of: SELECT note, sum(cents) FROM target GROUP BY note
      equal: SELECT 'PAID', sum(cents) FROM totals
