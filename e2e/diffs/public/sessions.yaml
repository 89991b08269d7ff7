# Sessions of a web analytics product such as Plausible. Each page view cancels the session's row and writes a new one.
- sql: |
    CREATE TABLE a (site_id UInt64, user_id UInt64, start DateTime, pageviews Int32, events Int32, country FixedString(2), sign Int8)
      ENGINE = VersionedCollapsingMergeTree(sign, events) PARTITION BY toYYYYMM(start) ORDER BY (site_id, toDate(start), user_id) SAMPLE BY user_id;
    CREATE TABLE b AS a;
    SYSTEM STOP MERGES a;
    INSERT INTO a SELECT number % 3, number, 1780300000 + number * 9000, 1, 1, 'FR', -1 FROM numbers(500);
    INSERT INTO a SELECT number % 3, number, 1780300000 + number * 9000, 1, 1, 'FR', 1 FROM numbers(1000);
    INSERT INTO a SELECT number % 3, number, 1780300000 + number * 9000, 2, 2, 'FR', 1 FROM numbers(500);
    INSERT INTO b SELECT * FROM a FINAL;
- {diff: $db.a $db.b, exit: 0, table: {left: {rows: 1000}}}
- {diff: $db.a $db.b --where "start < '2026-07-01' AND pageviews = 1", exit: 0}
- sql: INSERT INTO b SELECT * REPLACE (-1 AS sign) FROM a FINAL WHERE user_id = 7
- {diff: $db.a $db.b, exit: 1, counts: [1, 0, 0]}
