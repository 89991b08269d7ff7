# Rows with one sorting key have one day, and so one month. No partition key can separate them, and no warning says so.
# proves: Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime, version UInt8) ENGINE = ReplacingMergeTree(version)
        PARTITION BY toYYYYMMDD(at) ORDER BY (toDate(at), id);
      CREATE TABLE target__pub_new AS target ENGINE = ReplacingMergeTree(version) PARTITION BY toYYYYMM(at) ORDER BY (toDate(at), id);
      INSERT INTO target SELECT number % 3, toDateTime('2026-01-30') + number * 3600, 1 FROM numbers(96);
      INSERT INTO target SELECT number % 3, toDateTime('2026-01-30') + number * 3600, 2 FROM numbers(48);
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded, lacks: ['"warnings"']}
  - rows:
      of: SELECT version, count() FROM target FINAL GROUP BY version
      equal: SELECT arrayJoin([1, 2]), 6
