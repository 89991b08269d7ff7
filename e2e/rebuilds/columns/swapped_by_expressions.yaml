# Two expressions swap the values of their columns.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (id UInt64, latitude Int32, longitude Int32)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new AS target ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, number % 180, number % 89 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, columns: {latitude: longitude, longitude: latitude}, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, number % 89, number % 180 FROM numbers(1000)
