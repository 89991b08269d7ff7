source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1);
      CREATE MATERIALIZED VIEW nightly $on REFRESH EVERY 1 YEAR APPEND TO events EMPTY AS SELECT 2 AS id
  - old_2: |
      CREATE TABLE queue (id UInt64) ENGINE = Kafka('$silent', 'events', 'group', 'JSONEachRow');
      CREATE MATERIALIZED VIEW feed TO events AS SELECT id FROM queue
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[queue], [nightly]]
  - old_each: SYSTEM STOP VIEW $db.nightly
  - old_2: DETACH TABLE queue
  - run: import $db --finish --yes
  - old: |
      CREATE TABLE stopped $on (id UInt64) ENGINE = Kafka('$silent', 'events', 'group', 'JSONEachRow');
      DETACH TABLE stopped $on
  - run: import $db --finish --yes
    json:
      byHand: [{name: stopped}]
