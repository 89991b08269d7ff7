# The second view reads the first. A MATERIALIZED column must keep its value, and a column that only the inner table has must arrive.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree PARTITION BY odd ORDER BY odd POPULATE
        AS SELECT id % 2 AS odd, count() AS events FROM events GROUP BY odd;
      CREATE MATERIALIZED VIEW overall ENGINE = SummingMergeTree ORDER BY tuple() AS SELECT sum(events) AS events FROM totals;
      CREATE MATERIALIZED VIEW seen (id UInt64, port UInt16 MATERIALIZED tcpPort()) ENGINE = MergeTree ORDER BY id AS SELECT id FROM events;
      CREATE MATERIALIZED VIEW never ENGINE = MergeTree ORDER BY id AS SELECT id FROM events WHERE id > 1000;
      CREATE MATERIALIZED VIEW logged ENGINE = Log AS SELECT id FROM events;
      INSERT INTO events VALUES (10), (21)
  - run: import $db --dry-run
    json: {created: [events, totals, overall, seen, never, logged], byHand: []}
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: INSERT INTO events VALUES (30)}]}]
    tables: {totals: {state: Published}, never: {state: AlreadyThere}, logged: {state: Published, rows: 3}}
    diff: true
  - run: import $db --finish --yes
    tables: {totals: {state: AlreadyThere}}
  - old: INSERT INTO events VALUES (41)
  - new_2: INSERT INTO events VALUES (41)
  - same: [SHOW TABLES NOT LIKE '.%', SELECT * FROM totals FINAL, SELECT * FROM overall FINAL, SELECT * FROM logged]
