# The new partition key reads a new column whose default is the present time.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE target (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, created DateTime64(3) DEFAULT now64()) ENGINE = MergeTree PARTITION BY toDate(created) ORDER BY id;
      INSERT INTO target (id) SELECT number FROM numbers(100);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded, warnings: ["column created", "all history into today's partition"]}
