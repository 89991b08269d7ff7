//! The chapter in which a new materialized view gets its history.

use super::proof::{called, expect};
use super::rebuild::{TABLE, run_as_author, start_writers};
use super::terminal::Terminal;
use crate::environment::Environment;
use crate::error::Result;

const QUERY: &str = "SELECT toDate(at) AS day, count() AS events FROM shop.events GROUP BY day";
const ROLLUP: &str = "(day Date, events UInt64) \
    ENGINE = ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY day";

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    ui.title("10  A new materialized view gets its history while clients insert");
    let cluster = &env.cluster;
    let start = async {
        cluster.create_table("shop", "daily", ROLLUP).await?;
        cluster
            .sql_everywhere(&format!("CREATE MATERIALIZED VIEW shop.daily_view TO shop.daily AS {QUERY}"))
            .await?;
        start_writers(env).await
    };
    let writers = ui
        .step("create the view", start, |_| "shop.daily counts only the events from now on".to_owned())
        .await?;
    run_as_author(ui, env, &["backfill", "shop.daily", "-n", "shop", "--yes"]).await?;

    writers.acknowledged(4).await?;
    writers.stop().await?;
    ui.line("");
    for member in &cluster.members {
        for table in [TABLE, "shop.daily"] {
            member.sql(&format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")).await?;
        }
        let found = member.rows("SELECT * FROM shop.daily FINAL ORDER BY day").await?;
        expect("the events of each day", &found, &member.rows(&format!("{QUERY} ORDER BY day")).await?)?;
        let events = member.sql("SELECT sum(events) FROM shop.daily").await?;
        ui.text(&format!("{}: {} events on {} days", called(&member.spec), events.trim(), found.len()));
    }
    ui.proved("on every replica, shop.daily equals the view's query over all of shop.events");
    Ok(())
}
