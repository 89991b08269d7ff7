//! Two shards of two replicas. Servers 0 and 1 are the first shard, and the command connects to server 0.

use crate::database::Database;
use crate::expected::all;
use crate::servers::Servers;
use publication_e2e::Result;
use publication_e2e::cluster::{CLUSTER, Lane};
use serde_json::json;

const COLUMNS: &str = "(id UInt64, amount UInt32, version UInt8)";
const ORDERS: &str = "SELECT number AS id, number * 3, 1 FROM numbers(1000)";

pub async fn play(lane: Lane) -> Result<()> {
    let mut servers = Servers::sharded(lane, &[2, 2]).await?;
    let unnamed = Database::create(servers.clients()).await?;
    let db = unnamed.with("CLICKHOUSE_CLUSTER", CLUSTER);
    replicated(&db, "a", "id % 2").await?;
    replicated(&db, "b", "id >= 300").await?;
    replicated(&db, "c", "id % 2").await?;
    db.sql_on(3, "INSERT INTO c VALUES (7, 0, 2)").await?;
    db.everywhere("SYSTEM SYNC REPLICA c").await?;

    let mut results = vec![
        // Both clusters of the test bed have the same servers.
        unnamed.diff("$db.a $db.c", json!({"exit": 1, "counts": [0, 0, 1]})).await,
        db.diff("$db.a $db.c --clickhouse-cluster missing", json!({"exit": 3, "says": ["missing"]})).await,
        other_sharding(&db).await,
        fronts(&db).await,
        views_of_local_tables(&db).await,
        plain_copies(&db).await,
        some_servers(&db).await,
        other_shard_hides_rows(&db).await,
        replica_behind(&db).await,
    ];

    // The login's profile would pass over a shard that is down.
    db.everywhere("ALTER USER $db SETTINGS readonly = 2, skip_unavailable_shards = 1").await?;
    servers.cluster.kill9(2).await?;
    results.extend([
        db.diff("$db.a $db.b", json!({"exit": 0, "table": {"left": {"rows": 1000}}})).await,
        db.diff("$db.a $db.c", json!({"exit": 1, "counts": [0, 0, 1]})).await,
        db.diff("$db.a --replicas", json!({"exit": 3})).await,
    ]);
    servers.cluster.kill9(3).await?;
    results.extend([
        db.diff("$db.a $db.c", json!({"exit": 3, "says": ["shard"]})).await,
        db.diff("$db.a $db.c --local", json!({"exit": 0, "table": {"left": {"rows": 500}}})).await,
    ]);
    all(results)
}

/// `shard` gives 0 or 1 for each row.
async fn replicated(db: &Database, table: &str, shard: &str) -> Result<()> {
    let engine =
        format!("ReplicatedReplacingMergeTree('/tables/{{shard}}/$db/{table}', '{{replica}}', version)");
    db.everywhere(&format!("CREATE TABLE {table} {COLUMNS} ENGINE = {engine} ORDER BY id")).await?;
    for number in 0..2 {
        db.sql_on(number * 2, &format!("INSERT INTO {table} {ORDERS} WHERE ({shard}) = {number}")).await?;
    }
    db.everywhere(&format!("SYSTEM SYNC REPLICA {table}")).await
}

async fn other_sharding(db: &Database) -> Result<()> {
    let outcome = db.run("$db.a $db.b -o json").await?;
    outcome.exits_with(0)?;
    let left = &outcome.json()?["tables"][0]["left"];
    let servers = left["servers"].as_array().map(Vec::len);
    outcome.require(left["rows"] == 1000 && servers == Some(2), "all rows, from one server of each shard")?;

    // FINAL does not reach across shards, so a key that is on both counts twice.
    replicated(db, "doubled", "id % 2").await?;
    db.sql_on(2, "INSERT INTO doubled VALUES (4, 12, 1)").await?;
    db.everywhere("SYSTEM SYNC REPLICA doubled").await?;
    all([
        db.diff(
            "$db.b $db.c",
            json!({"exit": 1, "counts": [0, 0, 1], "table": {"changedColumns": {"amount": 1}}}),
        )
        .await,
        db.diff(r#"$db.b $db.c --where "id != 7""#, json!({"exit": 0, "table": {"left": {"rows": 999}}}))
            .await,
        db.diff("$db.a $db.doubled", json!({"exit": 1, "counts": [0, 1, 0]})).await,
        db.diff("$db.a $db.b --local", json!({"exit": 1, "counts": [350, 150, 0]})).await,
        db.diff("$db.c --replicas", json!({"exit": 0})).await,
    ])
}

async fn fronts(db: &Database) -> Result<()> {
    db.everywhere(
        "CREATE TABLE a_all AS a ENGINE = Distributed(main, $db, a, id);
        CREATE TABLE c_all AS c ENGINE = Distributed('{cluster}', currentDatabase(), c, id);
        CREATE VIEW a_view AS SELECT * FROM a_all FINAL",
    )
    .await?;
    all([
        db.diff("$db.a_all $db.b", json!({"exit": 0, "table": {"left": {"rows": 1000}}})).await,
        db.diff("$db.a_all $db.c_all", json!({"exit": 1, "counts": [0, 0, 1]})).await,
        // The view has all rows on each server, and must not count once for each shard.
        db.diff("$db.a_view $db.b", json!({"exit": 0, "table": {"left": {"rows": 1000}}})).await,
    ])
}

/// `a` and `c` differ only in the second shard. Each shard has all rows of `whole`.
async fn views_of_local_tables(db: &Database) -> Result<()> {
    db.everywhere(&format!(
        "CREATE VIEW a_part AS SELECT * FROM a FINAL;
        CREATE VIEW c_part AS SELECT * FROM c FINAL;
        CREATE TABLE a_merge AS a ENGINE = Merge($db, '^a$');
        CREATE TABLE whole {COLUMNS} ENGINE = MergeTree ORDER BY id AS {ORDERS};
        CREATE VIEW whole_view AS SELECT * FROM whole"
    ))
    .await?;
    db.sql("CREATE VIEW c_here AS SELECT * FROM c FINAL").await?;
    all([
        db.diff("$db.a_part $db.c_part", json!({"exit": 3, "says": ["other rows on each shard"]})).await,
        db.diff("$db.a_merge $db.a", json!({"exit": 3, "says": ["other rows on each shard"]})).await,
        db.diff("$db.a $db.c_here", json!({"exit": 3, "says": ["Create it on every server"]})).await,
        db.diff("$db.a_part $db.c_part --local", json!({"exit": 0})).await,
        db.diff("$db.whole_view $db.a", json!({"exit": 0, "never": ["warning"]})).await,
    ])
}

async fn plain_copies(db: &Database) -> Result<()> {
    for server in 0..4 {
        let rows = format!("{ORDERS} WHERE id % 2 = {}", server / 2);
        db.sql_on(server, &format!("CREATE TABLE plain {COLUMNS} ENGINE = MergeTree ORDER BY id AS {rows}"))
            .await?;
    }
    let same = db.diff("$db.plain --replicas", json!({"exit": 0})).await;
    db.sql_on(3, "INSERT INTO plain VALUES (123456, 0, 1)").await?;
    all([
        same,
        db.diff("$db.a $db.plain", json!({"exit": 3, "says": ["--local", "--replicas"]})).await,
        db.diff("$db.a $db.plain --local", json!({"exit": 0})).await,
        db.diff("$db.plain --replicas", json!({"exit": 1, "says": ["123456"]})).await,
        db.diff("$db --replicas", json!({"exit": 1, "says": ["123456"]})).await,
    ])
}

async fn some_servers(db: &Database) -> Result<()> {
    let create = |table| format!("CREATE TABLE {table} {COLUMNS} ENGINE = MergeTree ORDER BY id AS {ORDERS}");
    db.sql(&create("here")).await?;
    db.sql(&format!("{} WHERE id < 10", create("halves"))).await?;
    db.sql_on(3, &format!("{} WHERE id >= 10", create("halves"))).await?;
    let halves = db.diff("$db.a $db.halves", json!({"exit": 0})).await;
    // A column that only another shard has must not go unnoticed.
    db.sql_on(3, "ALTER TABLE halves ADD COLUMN note String DEFAULT 'x'").await?;
    all([
        db.diff("$db.a $db.here", json!({"exit": 0, "table": {"right": {"rows": 1000}}})).await,
        halves,
        db.diff("$db.a $db.halves", json!({"exit": 3, "or": 1})).await,
    ])
}

/// Only the second shard has the profile and the policy, and the one changed row.
async fn other_shard_hides_rows(db: &Database) -> Result<()> {
    let on_second_shard = async |statement| {
        db.sql_on(2, statement).await?;
        db.sql_on(3, statement).await
    };
    on_second_shard(
        "ALTER USER $db SETTINGS readonly = 2, limit = 1,
            additional_table_filters = '{''$db.a'': ''id != 7'', ''$db.c'': ''id != 7''}'",
    )
    .await?;
    let profile = db.diff("$db.a $db.c", json!({"exit": 1, "counts": [0, 0, 1]})).await;
    on_second_shard(
        "ALTER USER $db SETTINGS readonly = 2, max_rows_to_read = 2, read_overflow_mode = 'break'",
    )
    .await?;
    let limit = db.diff("$db.a $db.c", json!({"exit": 1, "or": 3, "counts": [0, 0, 1]})).await;
    on_second_shard("ALTER USER $db SETTINGS NONE;\nALTER USER $db SETTINGS readonly = 2").await?;
    on_second_shard("CREATE ROW POLICY hidden ON $db.a, $db.c USING id != 7 TO $db").await?;
    let policy = db.diff("$db.a $db.c", json!({"exit": 3, "says": ["hidden"]})).await;
    on_second_shard("DROP ROW POLICY hidden ON $db.a, $db.c").await?;
    all([profile, limit, policy])
}

/// The first replica of each shard lacks a row. One of them is the server that the command connects to.
async fn replica_behind(db: &Database) -> Result<()> {
    replicated(db, "late", "id % 2").await?;
    for first in [0, 2] {
        db.sql_on(first, "SYSTEM STOP FETCHES late").await?;
        db.sql_on(first + 1, &format!("INSERT INTO late VALUES ({}, 0, 1)", 5000 + first)).await?;
        db.sql_on(first, "SYSTEM SYNC REPLICA late PULL").await?;
    }
    let behind = db.diff("$db.a $db.late", json!({"exit": 1, "counts": [0, 2, 0]})).await;
    let replicas = db.diff("$db.late --replicas", json!({"exit": 3, "or": 1})).await;
    // Now each replica of the first shard lacks a row that the other has.
    db.sql_on(1, "SYSTEM STOP FETCHES late").await?;
    db.sql("INSERT INTO late VALUES (6000, 0, 1)").await?;
    db.sql_on(1, "SYSTEM SYNC REPLICA late PULL").await?;
    all([
        behind,
        replicas,
        db.diff(r#"$db.a $db.late --where "id < 5000 OR id = 6000""#, json!({"exit": 3, "or": 1})).await,
    ])
}
