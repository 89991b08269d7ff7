# These parts know their deadlines, and only wait for a merge, so no risk has to be accepted.
source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64, at DateTime, rows UInt8, part Nullable(String) TTL at + INTERVAL 5 DAY,
        tags Map(LowCardinality(String), String) TTL at + INTERVAL 5 DAY, kind LowCardinality(String) DEFAULT 'none' TTL at + INTERVAL 5 DAY)
        ENGINE = $RMergeTree ORDER BY id TTL at + INTERVAL 50 DAY, toDate(at) + INTERVAL 20 DAY WHERE rows = 1
  - old_each: |
      SYSTEM STOP MERGES events
  - old: INSERT INTO events SELECT number, now() - toIntervalDay(intDiv(number, 10) * 30), number % 2, 'a', map('k', 'v'), 'b' FROM numbers(30)
  - run: import $db --finish --yes
    tables: {events: {expiredRows: 15}}
    unequal: [events]
  - same: [SELECT * FROM events WHERE id < 10]
