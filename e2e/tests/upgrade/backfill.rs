//! The released operator is killed while it gives a materialized view its history.

use super::SOON;
use super::in_flight::{
    ROWS, TABLE, Upgrade, assert_compared, hold_pause, hold_seal, hold_second_copy, on_copy,
};
use publication_e2e::Environment;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::{Fault, Hook, Rule, StatementKind};
use serde_json::{Value, json};
use std::sync::mpsc;

const QUERY: &str = "SELECT toDate(at) AS day, count() AS hits, sum(id) AS ids FROM shop.events GROUP BY day";
const CHUNK_ROWS: u64 = 3_000;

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

/// The candidate must have the hits of the proved rows whenever today's operator sends a chunk. So it has never deleted them
/// to copy them again, and a copy on top of them would change the totals. It gives the number of those chunks.
async fn continues(upgrade: Upgrade, proved_rows: u64) -> usize {
    let server = upgrade.env.cluster.member(0).unwrap().client();
    let (sender, receiver) = mpsc::channel();
    let count_hits = Hook::new(move |_| {
        let (server, sender) = (server.clone(), sender.clone());
        async move {
            server.sql("SYSTEM SYNC REPLICA shop.totals__pub_new LIGHTWEIGHT").await?;
            let hits = server.sql("SELECT sum(hits) FROM shop.totals__pub_new").await?;
            sender.send(hits.trim().parse::<u64>().unwrap()).unwrap();
            Ok(async { Ok(()) })
        }
    });
    upgrade.env.rule(on_copy(Fault::Around(count_hits)).lasting()).unwrap();
    let (_env, status) = finish(upgrade).await;
    assert_compared(&status);
    let before_each_chunk: Vec<u64> = receiver.try_iter().collect();
    assert!(before_each_chunk.iter().all(|hits| *hits >= proved_rows), "{before_each_chunk:?}");
    before_each_chunk.len()
}

/// One slice of a part is recorded, a second has arrived without the operator knowing, and more are left.
// proves: O-1, Y-12, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_middle_of_the_copy() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_second_copy()).unwrap();
    upgrade.apply(json!({"backfill": {}, "maxChunkRows": CHUNK_ROWS})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_COPYING").await;
    let mut counted: Vec<u64> = Vec::new();
    for member in &upgrade.env.cluster.members {
        let hits = member.sql("SELECT sum(hits) FROM shop.totals__pub_new").await.unwrap();
        counted.push(hits.trim().parse().unwrap());
    }
    assert!((1..ROWS).contains(counted.iter().max().unwrap()), "{counted:?}");
    upgrade.writers.acknowledged(4).await.unwrap();
    assert_ne!(continues(upgrade, CHUNK_ROWS).await, 0);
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
    continues(upgrade, ROWS).await;
}

// proves: O-1, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_after_the_seal() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_seal()).unwrap();
    upgrade.apply(json!({"backfill": {}})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_SEALED").await;
    continues(upgrade, ROWS).await;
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
    assert_eq!(chunk.hits(), 0, "{status}");
    assert_compared(&status);
}
