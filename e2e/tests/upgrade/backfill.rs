//! The released operator is killed while it gives a materialized view its history.

use super::SOON;
use super::in_flight::{
    ROWS, TABLE, Upgrade, assert_compared, hold_pause, hold_seal, hold_second_copy, on_copy,
};
use publication_e2e::Environment;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

const QUERY: &str = "SELECT toDate(at) AS day, count() AS hits, sum(id) AS ids FROM shop.events GROUP BY day";

/// The view is younger than the first rows of its source. A row that is copied twice, or not at all, changes its sums.
async fn start() -> Upgrade {
    let upgrade = Upgrade::start("totals").await;
    let (cluster, kubernetes) = (&upgrade.env.cluster, &upgrade.env.control_plane);
    let with_views = json!({"spec": {"accept": {"dependents": ["MaterializedView"]}}});
    kubernetes.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &with_views).await.unwrap();
    let engine = SHARDED.replace("MergeTree", "SummingMergeTree");
    let totals = format!(
        "(day Date, hits UInt64, ids UInt64) ENGINE = {engine} PARTITION BY toYYYYMM(day) ORDER BY day"
    );
    for table in ["totals", "totals__pub_new"] {
        cluster.create_table("shop", table, &totals).await.unwrap();
    }
    let view = format!("CREATE MATERIALIZED VIEW shop.summing TO shop.totals AS {QUERY}");
    cluster.sql_everywhere(&view).await.unwrap();
    upgrade.writers.acknowledged(2).await.unwrap();
    upgrade
}

/// On every replica, the totals must end as the view's query over the whole source.
async fn finish(upgrade: Upgrade) -> (Environment, Value) {
    let (env, status) = upgrade.finish().await;
    for member in &env.cluster.members {
        for table in [TABLE, "shop.totals"] {
            member.sql(&format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")).await.unwrap();
        }
        let found = member.rows("SELECT * FROM shop.totals FINAL ORDER BY day").await.unwrap();
        assert_eq!(found, member.rows(&format!("{QUERY} ORDER BY day")).await.unwrap());
    }
    (env, status)
}

/// The released record has no sums of the rows that were fed, so the candidate must be empty when today's operator sends its first chunk.
async fn starts_again(upgrade: Upgrade) {
    let first_chunk = upgrade.env.rule(on_copy(Fault::HoldRequest)).unwrap();
    let servers =
        Vec::from_iter(upgrade.env.cluster.members.iter().map(publication_e2e::cluster::Member::client));
    let is_emptied = async {
        first_chunk.reached(1, SOON).await.unwrap();
        for server in servers {
            server.sql("SYSTEM SYNC REPLICA shop.totals__pub_new LIGHTWEIGHT").await.unwrap();
            assert_eq!(server.rows("SELECT count() FROM shop.totals__pub_new").await.unwrap(), [["0"]]);
        }
        first_chunk.release();
    };
    let ((env, status), ()) = tokio::join!(finish(upgrade), is_emptied);
    assert_compared(&env, &status);
}

/// One slice of a part is recorded, a second has arrived without the operator knowing, and more are left.
// proves: O-1, Y-12, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_middle_of_the_copy() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_second_copy()).unwrap();
    upgrade.apply(json!({"backfill": {}, "maxChunkRows": 3_000})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_COPYING").await;
    let mut counted: Vec<u64> = Vec::new();
    for member in &upgrade.env.cluster.members {
        let hits = member.sql("SELECT sum(hits) FROM shop.totals__pub_new").await.unwrap();
        counted.push(hits.trim().parse().unwrap());
    }
    assert!((1..ROWS).contains(counted.iter().max().unwrap()), "{counted:?}");
    upgrade.writers.acknowledged(4).await.unwrap();
    starts_again(upgrade).await;
}

// proves: O-1, Y-7, Y-12, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_pause() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_pause()).unwrap();
    upgrade.apply(json!({"backfill": {}})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.writers.refused(1).await.unwrap();
    upgrade.kill_in("REBUILD_PAUSED").await;
    starts_again(upgrade).await;
}

/// The released seal rests on no comparison, so it must not allow the switch.
// proves: O-1, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_after_the_seal() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_seal()).unwrap();
    upgrade.apply(json!({"backfill": {}})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_SEALED").await;
    starts_again(upgrade).await;
}

/// The new table is live already, so nothing may be copied again.
// proves: O-1, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_after_the_exchange() {
    let mut upgrade = start().await;
    let exchange = Rule::new(Fault::HoldAnswer).kind(StatementKind::Exchange).containing("totals");
    let held = upgrade.env.rule(exchange).unwrap();
    upgrade.apply(json!({"backfill": {}})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("DISPATCHING").await;
    let chunk = upgrade.env.rule(on_copy(Fault::CutBeforeSend)).unwrap();
    let (_, status) = finish(upgrade).await;
    assert_eq!((chunk.hits(), status["comparison"]["rows"].as_u64().unwrap_or(0)), (0, 0), "{status}");
}
