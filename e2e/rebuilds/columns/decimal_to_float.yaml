# A Float64 has fewer digits than the Decimal.
# proves: Y-1, Y-3, Y-5
steps:
  - sql: |
      CREATE TABLE target (a UInt32, b UInt32, price Decimal(38, 20)) ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (a, b);
      CREATE TABLE target__pub_new (a UInt32, b UInt32, price Decimal(38, 20))
        ENGINE = MergeTree PARTITION BY a % 2 ORDER BY (b, a);
      ALTER TABLE target__pub_new MODIFY COLUMN price Float64;
      INSERT INTO target SELECT number, 1, '0.12345678901234567891' FROM numbers(1000);
      INSERT INTO target SELECT number, 1, '0.12345678901234567891' FROM numbers(900);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Failed, error: ["column price has a value"]}
