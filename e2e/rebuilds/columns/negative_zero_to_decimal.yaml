# A Decimal has no -0, and that changes no value.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE target (id UInt64, a Float64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, a Decimal(9, 2)) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, [1.5, round(-0.001, 2)][number + 1] FROM numbers(2);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT a FROM target
      equal: SELECT arrayJoin([1.5, 0])
