# One table has rolled up its old rows, and the other has not yet. Such a TTL deletes nothing.
- sql: |
    CREATE TABLE a (site UInt8, day Date, hits UInt64) ENGINE = MergeTree ORDER BY site TTL day + INTERVAL 1 DAY GROUP BY site SET hits = sum(hits);
    CREATE TABLE b AS a;
    CREATE TABLE wrong AS a;
    SYSTEM STOP MERGES a;
    INSERT INTO a VALUES (1, '2020-01-01', 1), (1, '2020-01-01', 2);
    INSERT INTO b VALUES (1, '2020-01-01', 3);
    INSERT INTO wrong VALUES (1, '2020-01-01', 99);
- {diff: $db.a $db.b, exit: 3, or: 0}
- {diff: $db.a $db.wrong, exit: 3, or: 1}
