//! How long inserts stay paused if the leader dies during a switch.

use std::time::Instant;

use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::operator::OperatorLaunch;

use super::live::Live;
use super::shape::Shape;
use super::start;
use crate::bed;
use crate::figures::{Figure, ms};

/// Two operators with the chart's lease. The time is from the death of the leader in a pause to the next acknowledged insert.
pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = start("leader", vec![2]).await?;
    env.operator(0)?.kill9().await?;
    let pod = |name: &str| {
        OperatorLaunch::new(name, env.operator_kubeconfig.clone()).arg("--leader-elect").env("POD_NAME", name)
    };
    let (first, second) = (pod("first"), pod("second"));
    let leader = env.launch_operator(first).await?;
    let mut cluster =
        env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?.unwrap_or_default();
    let mut proxied = env.publication_cluster();
    proxied["spec"]["access"] = cluster["spec"]["access"].take();
    bed::examined(&env, &proxied).await?;
    env.launch_operator(second).await?;
    let writers = Live::start(&env, Shape::MergeTree, 0, "killed").await?.paused().await?;
    env.operator(leader)?.kill9().await?;
    let killed = Instant::now();
    writers.acknowledged(1).await?;
    Ok(vec![Figure::new("rebuild: pause after the leader's death", "ms", ms(killed.elapsed())).goal(8_000.0)])
}
