steps:
  - old: |
      CREATE TABLE events (id UInt64, day Date) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 10 DAY;
      SYSTEM STOP MERGES events;
      INSERT INTO events SELECT number, today() - if(number < 20, 30, 0) FROM numbers(60)
  - run: import $db --dry-run
    tables: {events: {expiredRows: 20}}
  - run: import $db --finish --yes
    unequal: [events]
  - same: [SELECT * FROM events WHERE id >= 20]
