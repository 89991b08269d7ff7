//! The released operator is killed while it unites plain copies.

use super::SOON;
use super::in_flight::{ROWS, Upgrade, assert_compared_today, on_copy};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::Fault;
use publication_e2e::{Environment, paths};
use serde_json::json;
use tokio::process::Command;

/// Gives the users what the release's own `grants --replicate` prints.
async fn grant_replicate(env: &Environment) {
    let mut grants = Command::new(paths::released_operator().unwrap());
    grants.args(["grants", "--replicate", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]);
    let printed =
        paths::output(grants.env("KUBECONFIG", env.control_plane.kubeconfig()), None).await.unwrap();
    for grant in printed.lines().filter(|line| line.starts_with("GRANT")) {
        env.cluster.sql_everywhere(grant).await.unwrap();
    }
}

/// Some chunks are recorded, one has arrived without the operator knowing, and more are left.
// proves: O-1, Y-21
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_middle_of_the_copy() {
    let mut upgrade = Upgrade::start_with_copies("events").await;
    grant_replicate(&upgrade.env).await;
    let held = upgrade.env.rule(on_copy(Fault::HoldAnswer).nth(3)).unwrap();
    // The test itself reads the copies with clusterAllReplicas.
    upgrade.apply(json!({"replicate": {}, "maxChunkRows": 3_000, "accept": ["MixedReads"]})).await;
    held.reached(1, SOON).await.map_err(|error| upgrade.env.explain(&error)).unwrap();
    upgrade.kill_in("REBUILD_COPYING").await;
    let candidate = "SELECT uuid, total_rows FROM system.tables WHERE database = 'shop' AND startsWith(name, 'events__pub_')";
    let begun = upgrade.env.cluster.rows(0, candidate).await.unwrap().concat();
    assert!((1..ROWS).contains(&begun[1].parse::<u64>().unwrap()), "{begun:?}");
    upgrade.writers.acknowledged(4).await.unwrap();

    let (env, status) = upgrade.finish().await;
    assert_compared_today(&env, &status);
    assert_eq!((&status["replicated"], status["copies"].as_array().map(Vec::len)), (&json!(true), Some(2)));
    let live = "SELECT engine, uuid FROM system.tables WHERE database = 'shop' AND name = 'events'";
    for member in &env.cluster.members {
        assert_eq!(member.rows(live).await.unwrap(), [["ReplicatedMergeTree", &begun[0]]]);
    }
}
