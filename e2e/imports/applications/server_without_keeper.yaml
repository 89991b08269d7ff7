# A table and its rollup move from a server without Keeper. Only the day that changed is copied again.
steps:
  - old: |
      CREATE TABLE events (id UInt64, day Date, note Nullable(String)) ENGINE = MergeTree PARTITION BY day ORDER BY id;
      CREATE TABLE daily (day Date, events UInt64) ENGINE = SummingMergeTree ORDER BY day;
      CREATE MATERIALIZED VIEW to_daily TO daily AS SELECT day, count() AS events FROM events GROUP BY day;
      INSERT INTO events SELECT number, toDate('2026-01-01') + number % 3, nullIf(toString(number % 5), '0') FROM numbers(300)
  - run: import $db --dry-run
    json: {result: Planned}
    tables: {events: {state: Planned, rows: 300, partitions: 3}}
  - run: import $db
    json: {result: Copied, created: [events, daily, to_daily], errors: [], warnings: [], byHand: []}
    tables: {events: {state: Copied, rows: 300, copiedPartitions: 3}}
  - run: import $db
    text: true
    says: [The writers would stop for about]
  - new_each: SELECT (SELECT count() FROM events), (SELECT count() FROM daily)
    gives: 0 0
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old: INSERT INTO events VALUES (300, '2026-01-03', 'the last one')
    json: {result: Finished}
    tables: {events: {state: Published, rows: 301, copiedPartitions: 1}, daily: {state: Published}}
  - new_2: |
      INSERT INTO events VALUES (301, '2026-01-03', NULL);
      SELECT sum(events) FROM daily
    gives: 302
  - new_each: SELECT engine FROM system.tables WHERE database = '$db' ORDER BY name
    gives: ReplicatedSummingMergeTree ReplicatedMergeTree MaterializedView
