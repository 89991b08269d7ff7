//! A new sorting key for a table that takes inserts: by a TableRebuild, and by the two usual recipes.

pub mod backfill;
pub mod busy;
pub mod cost;
pub mod diff;
mod estimates;
pub mod held;
pub mod large;
pub mod leader;
mod live;
mod object;
mod profile;
pub mod rebalance;
pub mod replicate;
pub mod rollups;
mod shape;
pub mod small;
mod source;
mod ways;
mod wide;

use std::time::Duration;

use publication_e2e::cluster::query;
use publication_e2e::error::Context;
use publication_e2e::{Environment, Result, demo};
use serde_json::{Value, json};

use crate::bed::{self, DATABASE};
use crate::figures::{Figure, printed};
use crate::idle::memory;
use cost::Cost;
use live::{Live, drop_tables};
use shape::Shape;
use source::SOURCE;

const WITHIN: Duration = Duration::from_secs(2_700);
const REBUILDER: &str = "rebuilder";
const PAUSE_GOAL_MS: f64 = 500.0;
/// What the recipe with a view loses depends neither on the engine nor on the size, so it gets only a small plain table.
const VIEW_ROWS_MAX: u64 = 10_000_000;

pub async fn measure() -> Result<Vec<Figure>> {
    let selected = Shape::selected(&Shape::ALL)?;
    let mut env = start_with_costs("rebuild", vec![1]).await?;
    let mut figures = Vec::new();
    for shapes in selected.chunk_by(|a, b| a.source() == b.source()) {
        for (at, rows) in shapes[0].sizes()?.into_iter().enumerate() {
            source::load(&env, shapes[0].source(), rows).await?;
            for &shape in shapes {
                let name = named(&format!("{shape:?}"), rows);
                figures.extend(compare(&env, &name, shape, rows, PAUSE_GOAL_MS, |_| json!({})).await?);
                if shape == Shape::MergeTree && at == 0 && rows <= VIEW_ROWS_MAX {
                    figures.extend(with_a_view(&env, &name, rows).await?);
                }
            }
            drop_tables(&env, SOURCE).await?;
        }
    }
    let operator = env.operator(0)?.process().pid();
    figures.push(Figure::new("rebuild: operator's peak memory", "MiB", memory(operator, "VmHWM:")?));
    Ok(figures)
}

async fn start(name: &str, replicas_by_shard: Vec<usize>) -> Result<Environment> {
    with_rebuilds(bed::servers(name, replicas_by_shard).await?).await
}

/// The same with servers that log their processor time.
async fn start_with_costs(name: &str, replicas_by_shard: Vec<usize>) -> Result<Environment> {
    println!("  {} threads", ways::threads()?);
    let mut env = bed::servers(name, replicas_by_shard).await?;
    cost::enable_logs(&mut env).await?;
    with_rebuilds(env).await
}

async fn with_rebuilds(env: Environment) -> Result<Environment> {
    let env = bed::with_operator(env, false).await?;
    env.cluster.table_with_rows(DATABASE, "other", 1, 0).await?;
    bed::as_after_init(&env).await?;
    demo::allow_rebuilds(&env).await?;
    Ok(env)
}

fn named(work: &str, rows: u64) -> String {
    format!("{work}, {}M", rows as f64 / 1e6)
}

/// Copies the source's rows by hand and by the operator. `spec` gets the name of the target.
async fn compare(
    env: &Environment,
    name: &str,
    shape: Shape,
    rows: u64,
    pause_goal_ms: f64,
    spec: fn(&str) -> Value,
) -> Result<Vec<Figure>> {
    let table = Live::start(env, shape, rows, "copied").await?;
    let (target, way) = (table.name.clone(), format!("{name}: copy"));
    let run = table.copy_and_exchange().await?;
    let mut copied = table.judge(&way).await?.to_vec();
    let by_hand = Cost::settled(env, &run, &target).await?;
    copied.extend(by_hand.figures(&way));
    let mut figures = printed(copied);
    drop_tables(env, &target).await?;

    let table = Live::start(env, shape, rows, "rebuilt").await?;
    let (target, way) = (table.name.clone(), format!("{name}: operator"));
    let rebuild = ways::by_operator(env, &target, spec(&target)).await?;
    let mut rebuilt = table.judge(&way).await?.map(|figure| figure.goal(0.0)).to_vec();
    rebuilt.extend(Cost::settled(env, &rebuild.run, &target).await?.against(&way, &by_hand, shape.goal()));
    rebuilt.extend(rebuild.figures(&way, pause_goal_ms));
    figures.extend(printed(rebuilt));
    profile::print(env, &rebuild.run).await?;
    drop_tables(env, &target).await?;
    Ok(figures)
}

async fn with_a_view(env: &Environment, name: &str, rows: u64) -> Result<Vec<Figure>> {
    let table = Live::start(env, Shape::MergeTree, rows, "viewed").await?;
    let target = table.name.clone();
    table.view_with_cut_off().await?;
    let figures = printed(table.judge(&format!("{name}: view")).await?.to_vec());
    drop_tables(env, &target).await?;
    Ok(figures)
}

async fn number(env: &Environment, query: &str) -> Result<f64> {
    long(env, query).await?.trim().parse().context(query.to_owned())
}

/// Without the time limit of other statements.
async fn long(env: &Environment, statement: &str) -> Result<String> {
    let first = env.cluster.member(0)?;
    query(0, first.http(), first.login(), statement, &[]).await
}
