//! A second shard gets its rows: by a rebalance, and by inserting all of them again.

use publication_e2e::Result;
use serde_json::json;

use super::live::{Live, drop_tables};
use super::shape::Shape;
use super::{SOURCE, load_source, start};
use crate::figures::{Figure, ms};

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &start("rebalance", vec![1, 1]).await?;
    env.cluster
        .sql_everywhere("GRANT REMOTE, CREATE TEMPORARY TABLE, SYSTEM FLUSH DISTRIBUTED ON *.* TO rebuilder")
        .await?;
    let mut figures = Vec::new();
    for rows in Shape::MergeTree.sizes()? {
        let name = |what: &str| format!("rebalance, {}M: {what}", rows as f64 / 1e6);
        load_source(env, Shape::MergeTree, rows).await?;

        let table = Live::start(env, Shape::MergeTree, rows, "copied").await?;
        let by_hand = table.copy_and_exchange().await?;
        figures.extend(table.judge(&name("copy")).await?);

        let table = Live::start(env, Shape::MergeTree, rows, "moved").await?;
        let spec =
            json!({"rebalance": {"distributed": format!("{}_all", table.name)}, "accept": ["MixedReads"]});
        let (time, status) = super::live::rebuild(env, &table.name, spec).await?;
        figures.extend(table.judge(&name("operator")).await?.map(|figure| figure.goal(0.0)));
        figures.extend([
            Figure::new(name("time"), "ms", ms(time)).against(ms(by_hand)).goal_times(2.0),
            Figure::new(name("pause"), "ms", status.pause_ms()).goal(1_000.0),
            Figure::new(name("mixed reads, at most"), "ms", status.mixed_reads_milliseconds),
        ]);
        drop_tables(env, SOURCE).await?;
    }
    Ok(figures)
}
