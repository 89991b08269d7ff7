# The ranges of a scan and of a comparison miss no row of a descending key, whose index drops the edges of a range.
# proves: Y-18
notOn: "24.8"
smallThresholds: true
steps:
  - sql: |
      CREATE TABLE target (org String, at DateTime('UTC'), version UInt32) ENGINE = MergeTree ORDER BY (org, at DESC)
        SETTINGS allow_experimental_reverse_key = 1, index_granularity = 1024;
      CREATE TABLE target__pub_new (org String, at DateTime('UTC'), version UInt32) ENGINE = ReplacingMergeTree(version) ORDER BY (org, at DESC)
        SETTINGS allow_experimental_reverse_key = 1, index_granularity = 1024;
      INSERT INTO target WITH intDiv(number, 2) AS n
        SELECT if(n < 50000, 'a', 'b'), if(n < 50000, 1780272000 + n * 50, 1781049600 + n), number % 2 FROM numbers(400000);
  - rebuild: {candidate: target__pub_new, where: "org = 'b' OR (org = 'a' AND at < '2026-06-05')", accept: [LostHistory, Deduplication, ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT org, count(), sum(toUInt64(at)), min(version) FROM (SELECT org, at, max(version) AS version FROM target GROUP BY org, at) GROUP BY org
      equal: |
        SELECT if(number < 50000, 'a', 'b') AS org, count(), sum(if(number < 50000, 1780272000 + number * 50, 1781049600 + number)), 1
        FROM numbers(200000) WHERE number < 6912 OR number >= 50000 GROUP BY org
  - rows: {of: SELECT sum(1) FROM target FINAL, equal: SELECT 156912}
