# The keys and the TTL move to another column, and the old one is dropped.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (Time DateTime64(9), Second DateTime DEFAULT toDateTime(Time), Body String)
        ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') PARTITION BY toDate(Second) ORDER BY (Second, Time)
        TTL Second + INTERVAL 50 YEAR;
      CREATE TABLE target__pub_new (Time DateTime64(9), Body String)
        ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') PARTITION BY toDate(Time) ORDER BY Time
        TTL toDateTime(Time) + INTERVAL 50 YEAR;
      INSERT INTO target (Time, Body) SELECT toDateTime64(1770000000 + number * 200, 9), hex(number) FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, dropColumns: [Second], accept: [ChangedColumns, LostHistory]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT toDateTime64(1770000000 + number * 200, 9), hex(number) FROM numbers(1000)
