# The application has created the columns in another order. One view has rows, also in a partition that the source lacks.
source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW totals $on ENGINE = $RSummingMergeTree PARTITION BY odd ORDER BY odd
        AS SELECT id % 2 AS odd, count() AS events, sum(id) AS total FROM $db.events GROUP BY odd;
      CREATE MATERIALIZED VIEW apart $on ENGINE = $RMergeTree ORDER BY id AS SELECT id FROM $db.events;
      INSERT INTO events VALUES (10), (20)
  - new: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW totals $on (total UInt64, odd UInt8, events UInt64) ENGINE = $RSummingMergeTree PARTITION BY odd ORDER BY odd
        AS SELECT id % 2 AS odd, count() AS events, sum(id) AS total FROM $db.events GROUP BY odd;
      INSERT INTO totals VALUES (5, 0, 5), (7, 1, 7)
  - new_each: SELECT sum(events) FROM totals
    eventually: 12
  - new_each: |
      CREATE MATERIALIZED VIEW apart ENGINE = ReplicatedMergeTree('/import/$db/apart', '{replica}') ORDER BY id AS SELECT id FROM $db.events
  - run: import $db --dry-run
    refuses: [[apart, separately, Drop it], [totals has rows, --replace totals]]
  - new_each: DROP VIEW apart SYNC
  - run: import $db --finish --yes --replace totals
    diff: true
  - new_each: SELECT sum(events) FROM merge('$db', '__retired_')
    gives: 12
