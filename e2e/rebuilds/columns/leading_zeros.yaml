# A number would lose the leading zeros of its text.
# proves: Y-1, Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, v UInt32, text String, gone UInt8)
        ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (b, a);
      ALTER TABLE target__pub_new MODIFY COLUMN text UInt64;
      INSERT INTO target SELECT number, 1, 1, '007', 0 FROM numbers(1000);
      INSERT INTO target SELECT number, 1, 1, '007', 0 FROM numbers(900);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Failed, error: ["column text has a value"]}
