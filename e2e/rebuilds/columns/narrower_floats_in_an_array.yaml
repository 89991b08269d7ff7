# A Float32 would round the values in an array.
# proves: Y-1, Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, price Array(Float64)) ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, price Array(Float64))
        ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (b, a);
      ALTER TABLE target__pub_new MODIFY COLUMN price Array(Float32);
      INSERT INTO target SELECT number, 1, [0.1] FROM numbers(1000);
      INSERT INTO target SELECT number, 1, [0.1] FROM numbers(900);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Failed, error: ["column price has a value"]}
