# The amounts of a key cancel out, and the map is modelled on that of goflow2. Both tables must be equal at the first try,
# although only the candidate has merged its rows.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (
        workspace String, outcome LowCardinality(String), count Int64, amount Float64,
        ETypeMap Nested(etype UInt32, bytes UInt64))
        ENGINE = SummingMergeTree ORDER BY (workspace, outcome);
      CREATE TABLE target__pub_new (
        workspace String, outcome LowCardinality(String), count Int64, amount Float64,
        ETypeMap Nested(etype UInt32, bytes UInt64))
        ENGINE = SummingMergeTree ORDER BY workspace;
      CREATE TABLE wanted AS target__pub_new;
      INSERT INTO target SELECT toString(intDiv(number, 3)), toString(number % 3), 1, [-0.3, 0.2, 0.1][number % 3 + 1], [2048],
        [number + 1] FROM numbers(1430);
      INSERT INTO wanted SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, accept: [Deduplication, ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: OPTIMIZE TABLE target__pub_new FINAL
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT workspace, count, toInt64(round(amount * 10)), ETypeMap.bytes FROM target FINAL
      equal: SELECT workspace, count, toInt64(round(amount * 10)), ETypeMap.bytes FROM wanted FINAL
  # A second copy would have begun with a DELETE.
  - rows:
      of: SELECT count() FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: SELECT 0
