//! The released operator is killed during a copy with `where` and a dictionary.

use super::in_flight::{ROWS, TABLE, Upgrade};
use super::{SOON, SPACE};
use publication_e2e::Environment;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::writers::{EVENTS, FIRST_ID};
use serde_json::{Value, json};

const TARGET: &str = "events";

async fn status_when(env: &Environment, what: &str, test: fn(&Value) -> bool) -> Value {
    let found = |it: &Value| test(&it["status"]).then(|| it["status"].clone());
    env.wait_for(Kind::Rebuild, SPACE, TARGET, SOON, what, found).await.unwrap()
}

/// The running operator fills a new candidate. This gives the status in which it waits for the cutover.
async fn copy(upgrade: &Upgrade, spec: Value) -> Value {
    let cluster = &upgrade.env.cluster;
    cluster.sql_everywhere("DROP TABLE IF EXISTS shop.events__pub_new SYNC").await.unwrap();
    let candidate = format!("({EVENTS}) ENGINE = {SHARDED} ORDER BY (user_id, at)");
    cluster.create_table("shop", "events__pub_new", &candidate).await.unwrap();
    upgrade.apply(spec).await;
    status_when(&upgrade.env, "caught up", |status| status["phase"] == "CaughtUp").await
}

// proves: O-1, Y-1, Y-18
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_with_a_filter_and_a_dictionary_continues() {
    let mut upgrade = Upgrade::start(TARGET).await;
    let cluster = &upgrade.env.cluster;
    for statement in [
        "CREATE TABLE shop.accounts ENGINE = MergeTree ORDER BY id AS SELECT number AS id, toUInt32(number * 7) AS owner FROM numbers(100)",
        "CREATE DICTIONARY shop.owners (id UInt64, owner UInt32) PRIMARY KEY id \
         SOURCE(CLICKHOUSE(DB 'shop' TABLE 'accounts')) LAYOUT(HASHED()) LIFETIME(0)",
        "GRANT dictGet ON shop.owners TO rebuilder",
    ] {
        cluster.sql_everywhere(statement).await.unwrap();
    }
    let wanted = format!(
        "SELECT count(), sum(cityHash64(id, toUInt32(id % 100 * 7), at)) FROM {TABLE} WHERE id < {FIRST_ID} AND id % 2 = 0"
    );
    upgrade.first_rows = cluster.sql(0, &wanted).await.unwrap();
    let spec = |cutover: &str| {
        json!({
            "where": format!("id % 2 = 0 OR id >= {FIRST_ID}"),
            "columns": {"user_id": "dictGet('shop.owners', 'owner', id % 100)"},
            "accept": ["LostHistory", "ChangedColumns"],
            "cutover": cutover,
        })
    };
    copy(&upgrade, spec("Manual")).await;
    upgrade.kill_in("REBUILD_PROVED").await;
    upgrade.writers.acknowledged(4).await.unwrap();
    upgrade.apply(spec("Automatic")).await;
    let (env, status) = upgrade.finish().await;
    assert_eq!(status["filtered"], true, "{status}");

    // Half of the first rows match, so a second copy of them would reach their full number.
    env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await.unwrap();
    let written = "SELECT sum(written_rows) FROM clusterAllReplicas(main, system.query_log) \
                   WHERE user = 'rebuilder' AND query_kind = 'Insert'";
    let written: u64 = env.cluster.sql(0, written).await.unwrap().trim().parse().unwrap();
    assert!((ROWS / 2..ROWS).contains(&written), "{written}");
}
