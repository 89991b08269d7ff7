//! The released operator is killed while it gives a table other keys.

use super::in_flight::{
    ROWS, Upgrade, assert_compared, assert_compared_today, hold_pause, hold_seal, hold_second_copy,
};
use super::{SOON, SPACE};
use publication_e2e::Environment;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::writers::EVENTS;
use serde_json::{Value, json};

const TARGET: &str = "events";
/// At this rate, one statement of the released operator copies at most one partition.
const SLOW: &str = "8Ki";
const FAST: &str = "1Gi";

async fn start() -> Upgrade {
    let upgrade = Upgrade::start(TARGET).await;
    let keys = "PARTITION BY user_id % 2 ORDER BY (user_id, at)";
    let candidate = format!("({EVENTS}) ENGINE = {SHARDED} {keys}");
    upgrade.env.cluster.create_table("shop", "events__pub_new", &candidate).await.unwrap();
    upgrade
}

fn spec(cutover: &str, bytes_per_second: &str) -> Value {
    json!({"cutover": cutover, "maxBytesPerSecond": bytes_per_second})
}

/// The tables must be compared, and every replica must end with the new key.
async fn finish(upgrade: Upgrade) {
    let (env, status) = upgrade.finish().await;
    assert_compared_today(&env, &status);
    assert_has_the_new_key(&env).await;
}

async fn assert_has_the_new_key(env: &Environment) {
    let key = "SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'events'";
    for member in &env.cluster.members {
        assert_eq!(member.rows(key).await.unwrap(), [["user_id, at"]]);
    }
}

/// One batch is recorded, a second has arrived without the operator knowing, and more are left.
// proves: O-1, Y-2, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_middle_of_the_copy() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_second_copy()).unwrap();
    upgrade.apply(spec("Automatic", SLOW)).await;
    held.reached(1, SOON).await.unwrap();
    upgrade.kill_in("REBUILD_COPYING").await;
    let copied = upgrade.env.cluster.counts("shop", "events__pub_new").await.unwrap();
    assert!((1..ROWS).contains(copied.iter().max().unwrap()), "{copied:?}");
    upgrade.apply(spec("Automatic", FAST)).await;
    finish(upgrade).await;
}

// proves: O-1, Y-2, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_when_caught_up() {
    let mut upgrade = start().await;
    upgrade.apply(spec("Manual", FAST)).await;
    let waits = |it: &Value| it["status"].to_string().contains("set spec.cutover to Automatic").then_some(());
    upgrade.env.wait_for(Kind::Rebuild, SPACE, TARGET, SOON, "caught up", waits).await.unwrap();
    upgrade.kill_in("REBUILD_PROVED").await;
    upgrade.writers.acknowledged(4).await.unwrap();
    upgrade.apply(spec("Automatic", FAST)).await;
    finish(upgrade).await;
}

// proves: O-1, Y-7, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_pause() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_pause()).unwrap();
    upgrade.apply(spec("Automatic", FAST)).await;
    held.reached(1, SOON).await.unwrap();
    upgrade.writers.refused(1).await.unwrap();
    upgrade.kill_in("REBUILD_PAUSED").await;
    finish(upgrade).await;
}

// proves: O-1, Y-15
#[tokio::test(flavor = "multi_thread")]
async fn killed_after_the_seal() {
    let mut upgrade = start().await;
    let held = upgrade.env.rule(hold_seal()).unwrap();
    upgrade.apply(spec("Automatic", FAST)).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_SEALED").await;
    let (env, status) = upgrade.finish().await;
    assert_compared(&status);
    assert_has_the_new_key(&env).await;
}
