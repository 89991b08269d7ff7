//! The old table changes after the last comparison, on a server whose query log is off.

use super::builds::{Build, in_builds};
use super::live::{Live, MERGE, PLAIN, REORDERED, REPLACING};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::proxy::{Installed, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::json;

#[derive(Clone, Copy, PartialEq)]
pub enum Part {
    /// The old table keeps its number of rows.
    Replaced,
    /// The old table gets no new block, and its TTL could explain fewer rows.
    Dropped,
}

/// The log's table stays, with the rows that it has by now.
async fn turn_the_log_off(s: &mut Stage) -> Result<()> {
    s.env.cluster.member(0)?.flush_query_log().await?;
    s.restart_servers_with(r#"<query_log remove="1"/>"#).await
}

/// The audit of a plain table needs only the sums of the seal, which a restarted operator finds in the record.
// proves: Y-8, Y-15
pub async fn hidden_part(s: &mut Stage, part: Part) -> Result<()> {
    turn_the_log_off(s).await?;
    s.allow_rebuilds(|_| {}).await?;
    for (name, build) in Build::selected(Build::Shipped) {
        build.launch(s).await?;
        for (operator, restarts) in [("running", false), ("restarted", true)] {
            let name = format!("{name}_{operator}");
            let exchange = change_during_the_switch(&Trial::new(s, &name), build, part).await?;
            let operator = s.env.operators.last_mut().unwrap();
            if restarts {
                operator.kill9().await?;
            }
            exchange.release();
            if restarts {
                operator.restart().await?;
            }
            fails_the_audit(&Trial::new(s, &name), part).await.map_err(|error| Error::other(&name, error))?;
        }
    }
    Ok(())
}

/// A merge closes the gap that the part leaves. Returns while the EXCHANGE is held.
async fn change_during_the_switch(trial: &Trial<'_>, build: Build, part: Part) -> Result<Installed> {
    let ttl = if part == Part::Dropped { "TTL at + INTERVAL 50 YEAR" } else { "" };
    let [old, new] = [PLAIN.keys, REORDERED].map(|keys| format!("{ttl} {keys}"));
    trial.create(Table { keys: &old, ..PLAIN }, Table { keys: &new, ..PLAIN }).await?;
    let middle = trial.insert_three_parts(100).await?;
    trial.create_beside("_corrected", PLAIN).await?;
    trial
        .sql(&format!(
            "INSERT INTO {{table}}_corrected SELECT id, 99, at FROM {{table}} WHERE _part = '{middle}'"
        ))
        .await?;
    build.start(trial, json!({"accept": ["LostInserts"]})).await?;
    let exchange = trial.switch_until(StatementKind::Exchange, "").await?;
    trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{middle}'")).await?;
    if part == Part::Replaced {
        trial.sql("ALTER TABLE {table} ATTACH PARTITION 2026 FROM {table}_corrected").await?;
    }
    trial.sql(MERGE).await?;
    Ok(exchange)
}

async fn fails_the_audit(trial: &Trial<'_>, part: Part) -> Result<()> {
    let status = trial.ending().await?;
    stops_with(&status, "Failed", "the table was switched, but")?;
    let wanted = if part == Part::Replaced { "SELECT 300, 100" } else { "SELECT 200, 0" };
    let old = status["retainedTable"].as_str().unwrap();
    trial.has_rows(&format!("SELECT count(), countIf(user_id = 99) FROM {{db}}.{old}"), wanted).await?;
    trial.remove().await
}

/// After a DELETE, only the rows themselves could tell a merge from a dropped part.
// proves: Y-8
pub async fn unreadable(s: &mut Stage) -> Result<()> {
    turn_the_log_off(s).await?;
    s.allow_rebuilds(|_| {}).await?;
    Build::Shipped.launch(s).await?;
    let trial = Trial::new(s, "unreadable");
    trial.create(PLAIN, Table { keys: REORDERED, ..PLAIN }).await?;
    trial.insert_three_parts(100).await?;
    trial.sql("DELETE FROM {table} WHERE id = 150").await?;
    let middle = trial.sql("SELECT _part FROM {table} WHERE id = 100").await?;
    trial.start(json!({"accept": ["LostInserts"]})).await?;
    let exchange = trial.switch_until(StatementKind::Exchange, "").await?;
    trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{}'", middle.trim())).await?;
    trial.sql(MERGE).await?;
    trial.sql(&format!("REVOKE SELECT ON {{db}}.* FROM {USER}")).await?;
    exchange.release();
    fails_the_audit(&trial, Part::Dropped).await
}

/// Only the log could tell this merge from one that hides a dropped part.
// proves: Y-8, Y-15
pub async fn merge(s: &mut Stage) -> Result<()> {
    turn_the_log_off(s).await?;
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.create(REPLACING, Table { keys: REORDERED, ..REPLACING }).await?;
        trial.insert_three_parts(100).await?;
        trial.insert_ids(0, 50).await?;
        let live = Live::start(trial, build, json!({"accept": ["LostInserts"]})).await?;
        let rows = live.rows(300).await?;
        let exchange = trial.switch_until(StatementKind::Exchange, "").await?;
        trial.sql(MERGE).await?;
        exchange.release();
        live.ends_with(&rows).await?;
        let comparison = &trial.ending().await?["comparison"];
        expect(&format!("queryLogMissing in {comparison}"), &comparison["queryLogMissing"], &json!(true))
    })
    .await
}
