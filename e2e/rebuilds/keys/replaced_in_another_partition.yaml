# A ReplacingMergeTree becomes a MergeTree. FINAL hides a row whose update is in another partition, and the new table would show it.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, day Date, v UInt8) ENGINE = ReplacingMergeTree(v) PARTITION BY toYYYYMM(day) ORDER BY id;
      CREATE TABLE target__pub_late (id UInt64, day Date, v UInt8) ENGINE = MergeTree ORDER BY day;
      CREATE TABLE target__pub_early AS target__pub_late;
      CREATE TABLE target__pub_new AS target__pub_late;
      CREATE TABLE target__pub_narrow (id UInt64, v UInt8) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, toDate('2026-01-01') + number, 1 FROM numbers(100);
      INSERT INTO target VALUES (5, '2026-01-06', 2);
  - rebuild: {candidate: target__pub_narrow, dropColumns: [day], accept: [ChangedColumns]}
  - expect: {status: Blocked, error: [several partitions, RepeatedRows], untouched: true}
  - rebuild: {candidate: target__pub_late, cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: INSERT INTO target VALUES (7, '2026-03-01', 2)
  - change: {cutover: Automatic}
  - expect: {status: Failed, error: [several partitions, RepeatedRows]}
  - rebuild: {candidate: target__pub_early}
  - expect: {status: Failed, error: [several partitions, RepeatedRows]}
  - sql: ALTER TABLE target DELETE WHERE id = 7 AND v = 1
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT count(), sum(v) FROM target", equal: "SELECT 100, 102"}
