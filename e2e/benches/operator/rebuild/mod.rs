//! A new sorting key for a table that takes inserts: by a TableRebuild, and by the two usual recipes.

mod live;
mod shape;

use publication_e2e::cluster::query;
use publication_e2e::{Environment, Result, demo};

use crate::bed::{self, DATABASE};
use crate::figures::{Figure, ms};
use crate::idle::memory;
use live::Live;
use shape::Shape;

const SOURCE: &str = "source";

pub async fn measure() -> Result<Vec<Figure>> {
    let shapes = Shape::selected()?;
    let mut env = bed::start("rebuild", 2, false).await?;
    env.cluster.table_with_rows(DATABASE, "other", 1, 0).await?;
    demo::allow_rebuilds(&env).await?;
    let mut figures = Vec::new();
    for shape in shapes {
        for rows in shape.sizes()? {
            println!("  {shape:?}, {rows} rows …");
            shape.create(&env, SOURCE, shape.old_key()).await?;
            long(&env, &shape::load(SOURCE, rows)).await?;
            long(&env, &format!("OPTIMIZE TABLE {DATABASE}.{SOURCE} FINAL SETTINGS alter_sync = 2")).await?;
            figures.extend(compare(&env, shape, rows).await?);
            env.cluster.sql_everywhere(&format!("DROP TABLE {DATABASE}.{SOURCE} SYNC")).await?;
        }
    }
    let operator = env.operator(0)?.process().pid();
    figures.push(Figure::new("rebuild: operator's peak memory", "MiB", memory(operator, "VmHWM:")?));
    Ok(figures)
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
    let (time, pause_ms) = table.rebuild().await?;
    let peaks = table.peaks().await?;
    figures.extend(table.judge(&name("operator")).await?.map(|figure| figure.goal(0.0)));
    figures.extend([
        Figure::new(name("rebuild"), "ms", ms(time)).against(ms(time_by_hand)).goal_times(1.5),
        Figure::new(name("longest pause"), "ms", pause_ms).goal(2_000.0),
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
