# A condition is one expression, and its text cannot change the rest of the query.
- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 'x' AS name FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, if(id = 7, 'a;) -- {x:UInt8}', 'x') AS name FROM a;
- {diff: '$db.a $db.b --where ""', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "1; SELECT 1"', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "0) OR (0"', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "(id = 1"', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "name = ''x"', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "1 /* open"', exit: 64, says: [--where]}
- {diff: '$db.a $db.b --where "id = 1, id = 2"', exit: 64, or: 3}
- {diff: '$db.a $db.b --where "1 LIMIT 1"', exit: 64, or: 3}
- {diff: '$db.a $db.b --where "1 SETTINGS limit = 1"', exit: 64, or: 3}
- {diff: '$db.a $db.b --where "1 UNION ALL SELECT 1"', exit: 64, or: 3}
- {diff: '$db.a $db.b --where "id > 5 -- recent"', exit: 1, counts: [0, 0, 1]}
- {diff: '$db.a $db.b --where "name = ''a;) -- {x:UInt8}''"', exit: 1, counts: [0, 1, 0]}
- {diff: '$db.a $db.b --where "-id < -7"', exit: 0, table: {left: {rows: 2}}}
- {diff: '$db.a $db.b --where "id IN (SELECT 7)"', exit: 1, counts: [0, 0, 1]}
- {diff: '$db.a $db.b --where "nullIf(id, 7) >= 0"', exit: 0, table: {left: {rows: 9}}}
# An alias in the condition must not replace the column that is compared.
- {diff: '$db.a $db.b --where "(''x'' AS name) = ''x''"', exit: 1, or: 64}
- {diff: '$db.a $db.b --where "arrayJoin([1, 1]) = 1"', exit: 1, or: 64, counts: [0, 0, 1]}
- {diff: '$db.a $db.b --where "id > 100"', exit: 0, table: {left: {rows: 0}}}
