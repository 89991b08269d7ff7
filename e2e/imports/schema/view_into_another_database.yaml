# Both views have one query and feed a table of one name, but later inserts would miss the imported table.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE totals (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW adds TO totals AS SELECT id FROM events
  - run: import $db
  - new: |
      CREATE DATABASE $db_other ON CLUSTER main;
      CREATE TABLE $db_other.totals ON CLUSTER main (id UInt64) ENGINE = Null;
      DROP VIEW adds $on SYNC;
      CREATE MATERIALIZED VIEW adds $on TO $db_other.totals AS SELECT id FROM $db.events
  - run: import $db --finish --yes
    refuses: [[adds, defined otherwise]]
