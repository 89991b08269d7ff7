# Plausible's counters have the time only inside the expressions of their key, so a merge keeps any row's time.
- sql: |
    CREATE TABLE a (bucket DateTime, domain String, value UInt64) ENGINE = SummingMergeTree(value) ORDER BY (domain, toDate(bucket), toStartOfMinute(bucket));
    CREATE TABLE twice AS a;
    CREATE TABLE later AS a;
    INSERT INTO a SELECT toDateTime('2026-01-01 10:00:00') + 60 * number, 'x', number + 1 FROM numbers(7);
    INSERT INTO twice SELECT bucket, domain, 2 * value FROM a;
    INSERT INTO later SELECT bucket + 86400, domain, value FROM a;
- diff: $db.a $db.twice
  exit: 1
  counts: [0, 0, 7]
- diff: $db.a $db.later --ignore-column bucket
  exit: 1
  counts: [7, 7, 0]
