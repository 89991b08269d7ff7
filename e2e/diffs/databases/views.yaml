# A view is read as it is, and a materialized view stands for its table.
- sql: |
    CREATE TABLE raw (id UInt8, cents UInt32) ENGINE = Null;
    CREATE TABLE a (id UInt8, cents UInt32) ENGINE = ReplacingMergeTree ORDER BY id;
    CREATE MATERIALIZED VIEW feed TO a AS SELECT * FROM raw;
    SYSTEM STOP MERGES a;
    INSERT INTO raw VALUES (1, 100);
    INSERT INTO raw VALUES (1, 250);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 2.5 AS price;
    CREATE VIEW converted AS SELECT id, toUInt32(price * 100) AS cents FROM b;
    CREATE VIEW stored AS SELECT * FROM a;
- {diff: $db.a $db.converted, exit: 0}
- {diff: $db.feed $db.converted, exit: 0}
- {diff: $db.stored $db.converted, exit: 1, counts: [1, 0, 0]}
