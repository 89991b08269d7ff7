# A SummingMergeTree gets its key in another order while a client adds to its sums.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (site UInt32, item UInt64, day Date, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target', 'r1', hits) PARTITION BY toYYYYMM(day) ORDER BY (site, item);
      CREATE TABLE target__pub_new (site UInt32, item UInt64, day Date, hits UInt64)
        ENGINE = ReplicatedSummingMergeTree('/{db}/target__pub_new', 'r1', hits) PARTITION BY toYYYYMM(day) ORDER BY (item, site);
      INSERT INTO target SELECT number % 10, number % 2000, addMonths(toDate('2026-01-01'), intDiv(number, 2000)), 1
        FROM numbers(6000);
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 100
        sql: INSERT INTO target SELECT {n} % 10, {n} % 2000, '2026-03-01', 1
  - rows:
      of: SELECT site, item, toMonth(day) AS month, sum(hits) FROM target GROUP BY site, item, month
      equal: |
        SELECT number % 10 AS site, number % 2000 AS item, least(intDiv(number, 2000) + 1, 3) AS month, count()
          FROM numbers(6000 + {n}) GROUP BY site, item, month
