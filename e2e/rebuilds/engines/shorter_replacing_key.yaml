# A shorter key would replace rows that the target keeps apart.
# proves: Y-1, Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = ReplacingMergeTree(v) ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = ReplacingMergeTree(v) ORDER BY b;
      INSERT INTO target SELECT number, number % 7, 0, 'text 0', number % 5 = 0 FROM numbers(1000);
      INSERT INTO target SELECT number, number % 7, 1, 'text 1', number % 5 = 1 FROM numbers(900);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Failed, error: ["keep every column of the old sorting key"]}
