# `doubled` reads the table of `summarize` without DEPENDS ON, and its name comes first.
source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1), (2);
      CREATE TABLE summary $on (events UInt64) ENGINE = MergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW summarize $on REFRESH EVERY 1 YEAR TO summary AS SELECT count() AS events FROM $db.events;
      CREATE MATERIALIZED VIEW doubled $on REFRESH EVERY 1 YEAR ENGINE = MergeTree ORDER BY tuple() AS SELECT sum(events) * 2 AS events FROM $db.summary;
      CREATE VIEW a_report $on AS SELECT events FROM $db.doubled;
      CREATE TABLE history $on (events UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      INSERT INTO history VALUES (1)
  - old_2: CREATE MATERIALIZED VIEW nightly REFRESH EVERY 1 YEAR APPEND TO history EMPTY AS SELECT count() AS events FROM $db.events
  - run: import $db --dry-run
    says: [SYSTEM STOP VIEWS, summary is not copied]
    json: {byHand: [], tables: [{table: events}, {table: history}]}
  - run: import $db
    json: {created: [events, history, summary]}
  - run: import $db --finish --stop-writers $ask --wait 2s
    meanwhile:
      - at: asked
        steps: [{old_each: SYSTEM STOP VIEWS}]
      - at: {before_new: [RENAME TABLE]}
        steps: [{kill: old_2}, {restart: old_2}]
    exit: [1, 3]
    errors: [[nightly is a refreshable view]]
  - old_each: SYSTEM STOP VIEWS
  - old: INSERT INTO events VALUES (3)
  - run: import $db --finish --yes
    json: {created: [summarize, doubled, a_report, nightly]}
    unequal: [summary, doubled]
    diff: true
  - new_each: SELECT (SELECT groupArray(events) FROM summary), (SELECT groupArray(events) FROM a_report)
    gives: "[3] [6]"
  - new: |
      SYSTEM REFRESH VIEW $db.nightly;
      SYSTEM WAIT VIEW $db.nightly
  - new_each: SELECT countIf(events = 3) FROM history
    eventually: 1
