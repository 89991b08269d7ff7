# The ids of these partitions are hashes, of which the record of a later rebuild could follow only 6,451.
# proves: Y-19
steps:
  - sql: |
      CREATE TABLE target (n UInt32, name String) ENGINE = MergeTree ORDER BY n;
      CREATE TABLE target__pub_new AS target ENGINE = MergeTree PARTITION BY name ORDER BY n;
      INSERT INTO target SELECT number, toString(number) FROM numbers(7000);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Blocked, error: ["about 7000 partitions", "6451", ManyPartitions], untouched: true}
