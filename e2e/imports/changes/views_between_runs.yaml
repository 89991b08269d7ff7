# A migration runs on the source between two runs. The old view beside its successor would count every later insert twice.
steps:
  - old: |
      CREATE TABLE events (id UInt64, cents UInt32) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE totals (id UInt64, cents UInt64, unit String DEFAULT 'cent') ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW adds TO totals AS SELECT id, cents FROM events;
      CREATE MATERIALIZED VIEW fees TO totals AS SELECT id, 1 AS cents FROM events;
      CREATE VIEW report AS SELECT sum(cents) AS amount FROM events;
      CREATE VIEW taxed AS SELECT cents + 10 * 2 AS amount FROM events;
      CREATE VIEW stays AS SELECT NOT (id IN (1)) AS other, -(cents + 1) AS owed FROM events;
      INSERT INTO events VALUES (1, 100)
  - run: import $db
  - new_each: |
      SYSTEM SYNC REPLICA events__pub__import;
      SYSTEM SYNC REPLICA totals__pub__import
  - old: |
      DROP VIEW adds;
      CREATE MATERIALIZED VIEW adds_v2 TO totals AS SELECT id, cents FROM events;
      ALTER TABLE fees MODIFY QUERY SELECT id, 2 AS cents FROM events;
      CREATE OR REPLACE VIEW report AS SELECT sum(cents) / 100 AS amount FROM events;
      CREATE OR REPLACE VIEW taxed AS SELECT (cents + 10) * 2 AS amount FROM events;
      ALTER TABLE totals MODIFY COLUMN unit DEFAULT 'euro cent'
  - run: import $db --finish --yes
    refuses: [[adds, source lacks, --skip], [fees, defined otherwise, --skip], [report, defined otherwise, --skip], [taxed, defined otherwise]]
    never: [stays]
  - run: import $db --dry-run --skip adds --skip fees --skip report --skip taxed
    says: [totals has changed on the source]
  - new: |
      DROP VIEW adds $on SYNC;
      DROP VIEW fees $on SYNC;
      DROP VIEW taxed $on SYNC;
      DROP VIEW report $on SYNC
  - run: import $db --finish --yes
  - old: INSERT INTO events VALUES (2, 50)
  - new: INSERT INTO events VALUES (2, 50)
  - same: [SELECT * FROM totals, SELECT * FROM report, SELECT * FROM taxed]
