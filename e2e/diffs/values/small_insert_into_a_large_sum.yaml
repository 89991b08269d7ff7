# What rounding could explain is not equal, and what it could not is different.
- sql: |
    CREATE TABLE a (id UInt8, revenue Float32) ENGINE = SummingMergeTree ORDER BY id;
    CREATE TABLE b AS a;
    CREATE TABLE c AS a;
    CREATE TABLE copy AS a;
    INSERT INTO a VALUES (1, 1000000);
    INSERT INTO b VALUES (1, 1000500);
    INSERT INTO c VALUES (1, 1000000);
    INSERT INTO c VALUES (1, 2);
    INSERT INTO copy SELECT * FROM c;
    CREATE TABLE wide_a (id UInt8, bytes Float64) ENGINE = SummingMergeTree ORDER BY id AS SELECT 1, 1e9;
    CREATE TABLE wide_b (id UInt8, bytes Float64) ENGINE = SummingMergeTree ORDER BY id AS SELECT 1, 1e9 + 500;
- {diff: $db.a $db.b, exit: 1, counts: [0, 0, 1]}
- {diff: $db.wide_a $db.wide_b, exit: 1, counts: [0, 0, 1]}
- {diff: $db.a $db.c, exit: 3, says: [revenue, rounding]}
- {diff: $db.a $db.c --allow-new-rows, exit: 3, says: [revenue, rounding]}
- {diff: $db.c $db.copy, exit: 0}
