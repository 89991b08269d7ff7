source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE DATABASE $db_in;
      CREATE TABLE $db_in.buffered (id UInt64) ENGINE = Buffer($db, events, 1, 3600, 3600, 1000, 1000, 1000000, 1000000);
      INSERT INTO $db_in.buffered VALUES (1);
      CREATE TABLE $db_in.queue (id UInt64) ENGINE = Kafka('$silent', 'events', 'group', 'JSONEachRow');
      CREATE MATERIALIZED VIEW $db_in.feed TO $db.events AS SELECT id FROM $db_in.queue;
      CREATE MATERIALIZED VIEW $db_in.nightly REFRESH EVERY 1 YEAR APPEND TO $db.events EMPTY AS SELECT 2 AS id;
      CREATE TABLE $db_in.events (id UInt64) ENGINE = Null;
      CREATE TABLE $db_in.unrelated (id UInt64) ENGINE = Buffer($db_in, events, 1, 3600, 3600, 1000, 1000, 1000000, 1000000);
      INSERT INTO $db_in.unrelated VALUES (3)
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[$db_in.buffered, $db_in.queue, $db_in.nightly]]
    never: [unrelated]
  - old: |
      DETACH TABLE $db_in.queue;
      SYSTEM STOP VIEW $db_in.nightly;
      OPTIMIZE TABLE $db_in.buffered
  - run: import $db --finish --yes
    tables: {events: {rows: 1}}
