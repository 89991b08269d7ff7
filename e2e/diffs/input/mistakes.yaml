- sql: |
    CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 'x' AS name FROM numbers(10);
    CREATE TABLE b ENGINE = MergeTree ORDER BY id AS SELECT id, 'y' AS name FROM a;
- {diff: $db.a, exit: 64, says: [--retained]}
- {diff: $db.a $db, exit: 64}
- {diff: $db.a $db.b --retained, exit: 64}
- {diff: $db.a $db.b --max-threads 0, exit: 64}
- {diff: $db.a $db.b --url nonsense, exit: 64, says: [URL]}
- {diff: $db.a --from-url nonsense, exit: 64, says: [--from-url]}
- {diff: $db.a $db.a, exit: 64, or: 3}
- {diff: $db.absent $db.b, exit: 3, json: {verdict: CouldNotTell}, says: [absent]}
- {diff: $db.absent $db.gone, exit: 3, says: [absent]}
- {diff: $db $db_absent, exit: 3, says: [$db_absent]}
- {diff: $db.a $db.b --key absent, exit: 3, says: [absent]}
- {diff: $db.a $db.b --ignore-column name --ignore-column absent, exit: 3, or: 0, says: [absent]}
- {diff: $db.a $db.b --where "absent = 1", exit: 3, says: [absent]}
- {diff: $db.a $db.b --where "name", exit: 3}
# The only server has nothing to be compared with. On a cluster, the other replica lacks the table.
- {diff: $db.a --replicas, exit: 3, or: 1, says: [replica]}
