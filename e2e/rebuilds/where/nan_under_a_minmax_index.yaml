# A filter keeps the rows with NaN, which a minmax index hides from a negated comparison.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (id UInt64, value Float64, INDEX by_value value TYPE minmax GRANULARITY 1) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO target SELECT number, if(number % 100 = 7, nan, 1.5) FROM numbers(5000);
  - rebuild: {candidate: target__pub_new, where: value != 1.5, accept: [LostHistory], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [about 4950 of 5000 rows do not match]}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, has: ['"rowsLeftBehind":4950,']}
  - rows: {of: "SELECT id, isNaN(value) FROM target", equal: "SELECT number * 100 + 7, 1 FROM numbers(50)"}
