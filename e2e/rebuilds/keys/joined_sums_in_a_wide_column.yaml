# A rollup loses its hours, and the sum of a day gets a wider column.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (day UInt8, hour UInt8, hits UInt16) ENGINE = SummingMergeTree ORDER BY (day, hour);
      CREATE TABLE target__pub_new (day UInt8, hits UInt32) ENGINE = SummingMergeTree ORDER BY day;
      INSERT INTO target VALUES (1, 1, 40000);
  - rebuild: {candidate: target__pub_new, dropColumns: [hour], accept: [Deduplication, ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: INSERT INTO target VALUES (1, 2, 40000)
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT sum(hits) FROM target FINAL
      equal: SELECT 80000
