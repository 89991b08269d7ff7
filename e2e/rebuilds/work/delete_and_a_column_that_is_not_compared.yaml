# A DELETE by a column outside the keys is not repeated if a new column comes from chance, or from a value that is not stored.
# proves: Y-3
steps:
  - sql: |
      CREATE TABLE target (id UInt64, status UInt64, raw String) ENGINE = ReplacingMergeTree ORDER BY id;
      CREATE TABLE target__pub_fed (id UInt64, status UInt64, raw String EPHEMERAL, size UInt64 DEFAULT length(raw)) ENGINE = ReplacingMergeTree ORDER BY id;
      CREATE TABLE target__pub_drawn (id UInt64, status UInt64, raw String, lot UInt32 DEFAULT rand()) ENGINE = ReplacingMergeTree ORDER BY id;
      INSERT INTO target SELECT number, number % 10, 'a' FROM numbers(1000);
      DELETE FROM target WHERE status = 1;
  - rebuild: {candidate: target__pub_fed, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [that the new table cannot repeat]}
  - rebuild: {candidate: target__pub_drawn, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [that the new table cannot repeat]}
  - sql: DELETE FROM target WHERE status = 2
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: SELECT count(), (SELECT countIf(written_rows = 800) FROM system.query_log WHERE user = '{db}_rebuilder' AND type = 'QueryFinish') FROM target
      equal: SELECT 800, 1
