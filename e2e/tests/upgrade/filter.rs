//! A copy with `where`. Release 0.1.4 does not know that field, so neither operator may continue what the other has begun with it.
//! The copy of a later release continues.

use super::in_flight::{ROWS, TABLE, Upgrade};
use super::{SOON, SPACE, exchanges, released_version};
use publication_e2e::Environment;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::writers::{EVENTS, FIRST_ID};
use serde_json::{Value, json};

const TARGET: &str = "events";

fn spec(cutover: &str) -> Value {
    json!({"where": "id % 2 = 0", "accept": ["LostHistory"], "cutover": cutover})
}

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

// proves: O-1, Y-18
#[tokio::test(flavor = "multi_thread")]
async fn neither_operator_continues_the_copy_of_the_other() {
    if released_version().await != [0, 1, 4] {
        return;
    }
    let mut upgrade = Upgrade::start(TARGET).await;
    let ignored = copy(&upgrade, spec("Manual")).await;
    assert!(ignored["filtered"].is_null(), "{ignored}");
    upgrade.env.operator(0).unwrap().kill9().await.unwrap();
    upgrade.apply(spec("Automatic")).await;
    upgrade.env.start_operator().await.unwrap();
    let failed = status_when(&upgrade.env, "Completed", |status| status["phase"] == "Completed").await;
    assert_eq!(failed["outcome"], "Failed", "{failed}");
    assert!(failed["error"]["message"].as_str().unwrap().starts_with("where: "), "{failed}");
    assert!(failed["filtered"].is_null(), "{failed}");
    upgrade.env.control_plane.delete(Kind::Rebuild, SPACE, TARGET).await.unwrap();
    upgrade.env.control_plane.wait_gone(Kind::Rebuild, SPACE, TARGET, SOON).await.unwrap();

    let filtered = copy(&upgrade, spec("Manual")).await;
    assert_eq!(filtered["filtered"], true, "{filtered}");
    upgrade.env.operator(1).unwrap().kill9().await.unwrap();
    upgrade.apply(spec("Automatic")).await;
    upgrade.env.operator(0).unwrap().restart().await.unwrap();
    status_when(&upgrade.env, "refused", |status| status["error"]["code"] == "AUTHORITY_MALFORMED").await;

    assert_eq!(exchanges(&upgrade.env, "shop").await, 0);
    let first_rows = format!("SELECT count() FROM {TABLE} WHERE id < {FIRST_ID}");
    assert_eq!(upgrade.env.cluster.sql(0, &first_rows).await.unwrap().trim(), ROWS.to_string());
    upgrade.writers.stop().await.unwrap().exactly_once(&upgrade.env.cluster, TABLE).await.unwrap();
}

// proves: O-1, Y-1, Y-18
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_with_a_filter_and_a_dictionary_continues() {
    if released_version().await < vec![0, 1, 5] {
        return;
    }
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
