# The sets are filled in another order, and are small, medium and large.
- sql: |
    CREATE VIEW sets AS SELECT multiIf(n < 5, 0, n < 2000, 1, 2) AS site, uniqState(n) AS rough, uniqExactState(n) AS exact,
      uniqExactState(toString(n)) AS texts, uniqExactState(toUInt8(n)) AS bytes, uniqExactState(toDate(n % 50000)) AS days,
      uniqExactIfState(toNullable(toInt32(n)), n > 1) AS some, uniqExactState(n, n % 7) AS pairs, uniqCombinedState(n) AS combined,
      uniqCombined64State(toNullable(n)) AS wide, avgState(n) AS mean, avgState(n / 4) AS ratio, maxState(toString(n)) AS highest, countState() AS visits
      FROM (SELECT number AS n FROM numbers(100000) WHERE n % {parts:UInt8} = {part:UInt8} ORDER BY cityHash64(n, {parts:UInt8})) GROUP BY site;
    CREATE TABLE a ENGINE = AggregatingMergeTree ORDER BY site AS SELECT * FROM sets(parts = 1, part = 0);
    CREATE TABLE b AS a;
    SYSTEM STOP MERGES b;
    INSERT INTO b SELECT * FROM sets(parts = 2, part = 1);
    INSERT INTO b SELECT * FROM sets(parts = 2, part = 0);
- {diff: $db.a $db.b, exit: 0}
- sql: INSERT INTO b SELECT * REPLACE (3 AS site) FROM a LIMIT 1
- {diff: $db.a $db.b --allow-new-rows, exit: 0, table: {newRows: 1}}
# A copy has merged the states that its source still stores apart.
- sql: |
    CREATE VIEW others AS SELECT number % 3 AS site, argMaxState(toString(number), number) AS latest, anyState(number) AS some,
      quantilesState(0.5, 0.9)(number) AS spread, quantileTDigestState(number) AS median FROM numbers({low:UInt64}, 1000) GROUP BY site;
    CREATE TABLE c ENGINE = AggregatingMergeTree ORDER BY site AS SELECT * FROM others(low = 0);
    SYSTEM STOP MERGES c;
    INSERT INTO c SELECT * FROM others(low = 1000);
    CREATE TABLE d AS c;
    INSERT INTO d SELECT * FROM c FINAL;
- {diff: $db.c $db.d, exit: 0}
# Only the rounding of an average's sum differs.
- sql: |
    CREATE TABLE e ENGINE = AggregatingMergeTree ORDER BY id AS SELECT 1 AS id, avgState(0.3) AS mean, avgState(toNullable(0.3)) AS some;
    CREATE TABLE f ENGINE = AggregatingMergeTree ORDER BY id AS SELECT 1 AS id, avgState(0.1 + 0.2) AS mean, avgState(toNullable(0.1 + 0.2)) AS some;
- {diff: $db.e $db.f --allow-rounding, exit: 0}
