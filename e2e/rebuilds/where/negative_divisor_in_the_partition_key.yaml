# A filter keeps its rows although partition pruning turns its range around for a negative divisor.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt32) ENGINE = MergeTree PARTITION BY intDiv(id, -683) ORDER BY tuple();
      CREATE TABLE target__pub_new (id UInt32) ENGINE = MergeTree PARTITION BY intDiv(id, -683) ORDER BY id;
      INSERT INTO target SELECT number FROM numbers(5000);
  - rebuild: {candidate: target__pub_new, where: id >= 1000, accept: [LostHistory], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [about 1000 of 5000 rows do not match]}
  - sql: INSERT INTO target SELECT number FROM numbers(5000, 1000)
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, has: ['"rowsLeftBehind":1000,']}
  - rows: {of: SELECT id FROM target, equal: "SELECT number FROM numbers(1000, 5000)"}
