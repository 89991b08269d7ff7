# A read would take messages from the queue. This one has no broker.
- sql: |
    CREATE DATABASE $db_copy;
    GRANT SELECT ON $db_copy.* TO $db;
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE $db_copy.a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
    CREATE TABLE queue (id UInt8) ENGINE = Kafka('', 'events', 'readers', 'JSONEachRow');
    CREATE TABLE $db_copy.queue AS queue;
    CREATE VIEW messages AS SELECT * FROM queue SETTINGS stream_like_engine_allow_direct_select = 0;
- {diff: $db $db_copy, exit: 0, says: [queue, Kafka]}
- {diff: $db.queue $db.a, exit: 3, says: [is a queue]}
- {diff: $db.messages $db.a, exit: 3}
