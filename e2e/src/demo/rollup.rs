//! The chapter in which the table of a materialized view follows a publication, and its rollback.

use super::proof::expect;
use super::rebuild::{TABLE, run_as_author};
use super::terminal::Terminal;
use crate::environment::Environment;
use crate::error::Result;

const TOTALS: &str = "SELECT (SELECT count() FROM shop.events), (SELECT sum(events) FROM shop.daily)";

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    ui.title("11  A rollup follows the publication of its source, and the rollback");
    let all = env.cluster.sql(0, &format!("SELECT count() FROM {TABLE}")).await?;
    let query = format!("SELECT * FROM {TABLE} ORDER BY id LIMIT 1000");
    run_as_author(ui, env, &["publish", TABLE, "-n", "shop", "--query", &query]).await?;
    have_everywhere(env, "1000").await?;
    ui.proved("on every replica, shop.daily counts the 1,000 events that were published");
    run_as_author(ui, env, &["rollback", TABLE, "-n", "shop"]).await?;
    run_as_author(ui, env, &["diff", "shop.daily", "--views"]).await?;
    have_everywhere(env, all.trim()).await?;
    ui.proved("on every replica, shop.daily counts all events again");
    Ok(())
}

async fn have_everywhere(env: &Environment, events: &str) -> Result<()> {
    for member in &env.cluster.members {
        let found = member.rows(TOTALS).await?.concat();
        expect("the events in the table and in its rollup", &found, &vec![events.to_owned(); 2])?;
    }
    Ok(())
}
