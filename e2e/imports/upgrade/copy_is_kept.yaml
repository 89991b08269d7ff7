# Today's command takes over the working tables of the release, and copies only the day that has changed.
steps:
  - old: |
      CREATE TABLE events (id UInt64, day Date) ENGINE = MergeTree PARTITION BY day ORDER BY id;
      CREATE TABLE daily (day Date, events UInt64) ENGINE = SummingMergeTree ORDER BY day;
      CREATE MATERIALIZED VIEW to_daily TO daily AS SELECT day, count() AS events FROM events GROUP BY day;
      INSERT INTO events SELECT number, toDate('2026-01-01') + number % 3 FROM numbers(300)
  - run: import $db
    released: true
    tables: {events: {state: Copied, copiedPartitions: 3}}
  - old: INSERT INTO events VALUES (300, '2026-01-03')
  - run: import $db --finish --yes
    tables: {events: {state: Published, rows: 301, copiedPartitions: 1}, daily: {state: Published}}
