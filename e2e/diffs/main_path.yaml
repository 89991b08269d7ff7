# A table of page views, and a copy with another key, other partitions, wider types and a history of updates.
- sql: |
    CREATE TABLE events (site UInt32, id UInt64, at DateTime, path String, referrer Nullable(String), meta Map(String, String), version UInt8)
      ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (site, at);
    INSERT INTO events SELECT number % 7, number, 1780300000 + number * 300, concat('/page/', toString(number % 50)),
      if(number % 3 = 0, NULL, 'search'), map('os', 'linux', 'plan', toString(number % 2)), 1 FROM numbers(20000);
    CREATE TABLE events_v2 (id UInt64, site UInt64, at DateTime64(3, 'Asia/Tokyo'), path LowCardinality(String), referrer Nullable(String),
      meta Map(String, String), version UInt8) ENGINE = ReplacingMergeTree(version) PARTITION BY site ORDER BY (site, id);
    SYSTEM STOP MERGES events_v2;
    INSERT INTO events_v2 SELECT id, site, at, path, referrer, mapReverseSort(meta), version FROM events;
    INSERT INTO events_v2 SELECT id, site, at, '/outdated', referrer, meta, 0 FROM events WHERE id % 100 = 0;
- diff: $db.events $db.events_v2
  exit: 0
  counts: [0, 0, 0]
  table: {verdict: Equal, left: {rows: 20000}, right: {rows: 20000}}
- sql: |
    INSERT INTO events_v2 SELECT id, site, at, path, '', meta, version FROM events WHERE id = 300;
    INSERT INTO events VALUES (1, 777001, 1780300000, '/lost', NULL, {}, 1), (1, 777002, 1780300000, '/lost', NULL, {}, 1);
    INSERT INTO events_v2 VALUES (888001, 1, 1780300000, '/added', NULL, {}, 1);
- diff: $db.events $db.events_v2
  exit: 1
  counts: [2, 1, 1]
  table: {verdict: Different, changedColumns: {referrer: 1}, rows: null}
  says: [referrer, "777001", "777002", "888001"]
- diff: $db.events $db.events_v2 --where "id < 20000" --ignore-column referrer
  exit: 0
- diff: $db.events $db.missing
  exit: 3
  says: [missing]
