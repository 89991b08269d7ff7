# The refusal has the expression that computes the MATERIALIZED column again.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE target (person UInt64, bucket UInt8 MATERIALIZED person % 16) ENGINE = MergeTree ORDER BY (bucket, person);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE target__pub_other AS target;
      INSERT INTO target SELECT number FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, columns: {person: person + 1}}
  - expect:
      status: Blocked
      untouched: true
      error: [bucket would keep, bucket=bucket, "bucket=arrayMap((", ") -> (person % 16), [CAST((person + 1), 'UInt64')])[1]"]
  - rebuild:
      candidate: target__pub_other
      columns: {person: person + 1, bucket: "arrayMap((`person`) -> (person % 16), [CAST((person + 1), 'UInt64')])[1]"}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT person, bucket FROM target
      equal: SELECT number + 1, (number + 1) % 16 FROM numbers(1000)
