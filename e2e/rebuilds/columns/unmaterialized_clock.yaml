# An added column reads the clock in the parts that do not store it. A constant default does no harm.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number FROM numbers(100);
      ALTER TABLE target ADD COLUMN label String DEFAULT toString(id), ADD COLUMN seen DateTime64(6) DEFAULT now64(6);
      CREATE TABLE target__pub_new AS target ENGINE = MergeTree ORDER BY (label, id);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["column seen", MATERIALIZE COLUMN], notInError: [label], untouched: true}
  - sql: ALTER TABLE target MATERIALIZE COLUMN seen
  - expect: {status: Succeeded}
  - rows:
      of: SELECT count(), uniqExact(seen), uniqExact(label) FROM target
      equal: SELECT 100, 1, 100
