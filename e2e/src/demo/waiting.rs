//! The chapter in which writers wait for a switch, and get no error.

use std::time::Duration;

use serde_json::json;

use super::proof::expect;
use super::rebuild::{TABLE, add_to_access, run_as_author};
use super::terminal::Terminal;
use crate::environment::Environment;
use crate::error::Result;
use crate::paths;
use crate::writers::{EVENTS, Writer, Writers};

const UNWAITED: &[(&str, &str)] =
    &[("workload", "writers"), ("async_insert", "1"), ("wait_for_async_insert", "0")];

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    ui.title("12  Writers wait for the switch, and get no error");
    let said = "holdWriters, with the workload and the rights that `grants` prints";
    ui.step("let writers wait", allow(env), |()| said.to_owned()).await?;
    let start = async {
        let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
        env.cluster
            .create_table("shop", "clicks", &format!("({EVENTS}) ENGINE = {engine} ORDER BY id"))
            .await?;
        env.cluster
            .sql(0, &format!("INSERT INTO shop.clicks SETTINGS workload = 'writers' SELECT * FROM {TABLE}"))
            .await?;
        let each = env.cluster.members.iter().map(|it| Writer {
            client: it.client(),
            table: "shop.clicks".to_owned(),
            settings: UNWAITED,
        });
        let writers = Writers::start(each.collect(), Duration::from_millis(500));
        writers.acknowledged(4).await.map(|()| writers)
    };
    let said = "clients with wait_for_async_insert = 0, whose rows a pause would lose";
    let writers = ui.step("create and fill", start, |_| said.to_owned()).await?;

    run_as_author(ui, env, &["rebuild", "shop.clicks", "-n", "shop", "--order-by", "user_id,at", "--yes"])
        .await?;

    writers.acknowledged(4).await?;
    let written = writers.stop().await?;
    expect("refused inserts", &written.refusals, &0)?;
    written.exactly_once(&env.cluster, "shop.clicks").await?;
    let longest = written.durations.iter().max().map_or(0.0, Duration::as_secs_f64);
    ui.line("");
    ui.text(&format!("The longest insert took {longest:.1} s."));
    ui.proved(&format!(
        "none of the {} inserts got an error, and every replica has each of them exactly once",
        written.acknowledged.len()
    ));
    Ok(())
}

/// The platform team's part, once rebuilds are allowed. The workload is called `writers`.
pub async fn allow(env: &Environment) -> Result<()> {
    let is_needed = |line: &str| line.starts_with("CREATE") || line.starts_with("GRANT CREATE WORKLOAD");
    add_to_access(env, &paths::operator()?, ("holdWriters", json!({"workload": "writers"})), is_needed).await
}
