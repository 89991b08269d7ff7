//! A new sorting key for a table that takes inserts: by a TableRebuild, and by the two usual recipes.

pub mod backfill;
pub mod busy;
pub mod held;
mod live;
pub mod rebalance;
mod shape;
pub mod small;

use std::time::Instant;

use publication_e2e::cluster::query;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::{Environment, Result, demo};

use crate::bed::{self, DATABASE};
use crate::figures::{Figure, ms};
use crate::idle::memory;
use live::Live;
use shape::Shape;

const SOURCE: &str = "source";

pub async fn measure() -> Result<Vec<Figure>> {
    let shapes = Shape::selected()?;
    let mut env = start("rebuild", vec![2]).await?;
    let mut figures = Vec::new();
    for shape in shapes {
        for rows in shape.sizes()? {
            load_source(&env, shape, rows).await?;
            figures.extend(compare(&env, shape, rows).await?);
            env.cluster.sql_everywhere(&format!("DROP TABLE {DATABASE}.{SOURCE} SYNC")).await?;
        }
    }
    let operator = env.operator(0)?.process().pid();
    figures.push(Figure::new("rebuild: operator's peak memory", "MiB", memory(operator, "VmHWM:")?));
    figures.push(leader_killed(&mut env).await?);
    Ok(figures)
}

async fn start(name: &str, replicas_by_shard: Vec<usize>) -> Result<Environment> {
    let env = bed::start_shards(name, replicas_by_shard, false).await?;
    env.cluster.table_with_rows(DATABASE, "other", 1, 0).await?;
    demo::allow_rebuilds(&env).await?;
    Ok(env)
}

/// On the first shard.
async fn load_source(env: &Environment, shape: Shape, rows: u64) -> Result<()> {
    println!("  {shape:?}, {rows} rows …");
    shape.create(env, SOURCE, shape.old_key()).await?;
    long(env, &shape::load(SOURCE, rows)).await?;
    long(env, &format!("OPTIMIZE TABLE {DATABASE}.{SOURCE} FINAL SETTINGS alter_sync = 2")).await.map(drop)
}

/// Two operators with the chart's lease. The time is from the death of the leader in a pause to the next acknowledged insert.
async fn leader_killed(env: &mut Environment) -> Result<Figure> {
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
    bed::examined(env, &proxied).await?;
    env.launch_operator(second).await?;
    Shape::MergeTree.create(env, SOURCE, Shape::MergeTree.old_key()).await?;
    let writers = Live::start(env, Shape::MergeTree, 0, "killed").await?.paused().await?;
    env.operator(leader)?.kill9().await?;
    let killed = Instant::now();
    writers.acknowledged(1).await?;
    Ok(Figure::new("rebuild: pause after the leader's death", "ms", ms(killed.elapsed())).goal(25_000.0))
}

async fn compare(env: &Environment, shape: Shape, rows: u64) -> Result<Vec<Figure>> {
    let name = |what: &str| format!("{shape:?}, {}M: {what}", rows as f64 / 1e6);
    let mut figures = Vec::new();

    let table = Live::start(env, shape, rows, "copied").await?;
    let time_by_hand = table.copy_and_exchange().await?;
    let by_hand = table.peaks().await?;
    figures.extend(table.judge(&name("copy")).await?);

    // The rows that this recipe loses do not depend on the engine.
    if shape == Shape::MergeTree {
        let table = Live::start(env, shape, rows, "viewed").await?;
        table.view_with_cut_off().await?;
        figures.extend(table.judge(&name("view")).await?);
    }

    let table = Live::start(env, shape, rows, "rebuilt").await?;
    let (time, status) = live::rebuild(env, &table.name, serde_json::json!({})).await?;
    let peaks = table.peaks().await?;
    figures.extend(table.judge(&name("operator")).await?.map(|figure| figure.goal(0.0)));
    figures.extend([
        Figure::new(name("rebuild"), "ms", ms(time))
            .against(ms(time_by_hand))
            .goal_times(if shape.merges_rows() { 1.5 } else { 1.0 }),
        Figure::new(name("pause"), "ms", status.pause_ms()).goal(500.0),
        Figure::new(name("longest statement"), "ms", peaks.statement_ms).against(by_hand.statement_ms),
        Figure::new(name("peak query memory"), "MiB", peaks.memory_mib).against(by_hand.memory_mib),
    ]);
    Ok(figures)
}

/// Without the time limit of other statements.
async fn long(env: &Environment, statement: &str) -> Result<String> {
    let first = env.cluster.member(0)?;
    query(0, first.http(), first.login(), statement, &[]).await
}
