//! Cold rows stay cold, and the new table takes inserts there.

use super::table::{
    HOT_DAY, Layout, MOVE_BY_TTL, NEW, OLD, checksums, create, create_both, has_succeeded, history_is_cold,
    load, load_history, months, move_history, rebuild,
};
use crate::rebuild::trial::{Trial, has_outcome, stops_with, warns_of};
use crate::stage::expect;
use publication_e2e::Result;
use serde_json::json;

pub async fn moved_by_hand(trial: &Trial<'_>) -> Result<()> {
    create_both(trial, OLD, NEW).await?;
    load_history(trial, 4, 100).await?;
    rebuild(trial, json!({})).await?;
    history_is_cold(trial).await
}

pub async fn days_to_months(trial: &Trial<'_>) -> Result<()> {
    create_both(trial, Layout { partition_by: "toDate(at)", ..OLD }, OLD).await?;
    for day in ["2023-01-01", "2023-01-31", "2023-02-01", "2023-02-02", HOT_DAY] {
        load(trial, "", day, 100).await?;
    }
    move_history(trial).await?;
    rebuild(trial, json!({})).await?;
    history_is_cold(trial).await
}

/// Each new partition has as many hot rows as cold ones.
pub async fn mixed(trial: &Trial<'_>) -> Result<()> {
    create_both(trial, OLD, Layout { partition_by: "id % 2", ..OLD }).await?;
    load_history(trial, 1, 100).await?;
    trial.start(json!({})).await?;
    warns_of(&trial.caught_up().await?, &["will be on volume hot"])
}

/// The source is hot, so only the target shows where the rows belong.
pub async fn backfill(trial: &Trial<'_>) -> Result<()> {
    create_both(trial, OLD, OLD).await?;
    create(trial, "_raw", OLD).await?;
    let view = "CREATE MATERIALIZED VIEW {table}_view TO {table} AS SELECT id, user_id, at, payload FROM {table}_raw";
    trial.sql_everywhere(view).await?;
    for day in months(2) {
        load(trial, "_raw", &day, 100).await?;
    }
    load(trial, "_raw", HOT_DAY, 100).await?;
    move_history(trial).await?;
    rebuild(trial, json!({"backfill": {}})).await?;
    history_is_cold(trial).await
}

/// The second shard is empty, so only the first shows where the rows belong.
pub async fn rebalance(trial: &Trial<'_>) -> Result<()> {
    trial.stage.grant_besides("--rebalance").await?;
    create_both(trial, OLD, OLD).await?;
    trial.distribute("", "id").await?;
    load_history(trial, 2, 100).await?;
    let spec = json!({
        "rebalance": {"distributed": format!("{}_all", trial.target)},
        "accept": ["MixedReads", "Deduplication", "RepeatedInserts"],
    });
    trial.start(spec).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial
        .has_rows("SELECT count(), uniqExact(id), uniqExact(id % 2) FROM {table}", "SELECT 150, 150, 1")
        .await?;
    history_is_cold(trial).await
}

/// Only the first shard has the cold partition, so the second could not run a MOVE PARTITION from the database's log.
pub async fn unmoved(trial: &Trial<'_>) -> Result<()> {
    create(trial, "", Layout { ttl: MOVE_BY_TTL, ..OLD }).await?;
    load(trial, "", "2023-01-15", 100).await?;
    trial.sql("ALTER TABLE {table} REMOVE TTL").await?;
    create(trial, "__pub_new", NEW).await?;
    let before = checksums(trial).await?;
    trial.start(json!({})).await?;
    warns_of(&trial.caught_up().await?, &["Replicated database", "will be on volume hot"])?;
    has_succeeded(trial, &trial.switch().await?, &before).await?;
    let records = trial.stage.env.records();
    let moves = records.iter().filter(|it| it.statement.text.contains("MOVE PARTITION"));
    expect("the moves", &moves.count(), &0)
}

/// Small chunks and a low limit of parts stand for a large table.
pub async fn unmerged(trial: &Trial<'_>) -> Result<()> {
    let old = Layout { ttl: MOVE_BY_TTL, settings: "parts_to_throw_insert = 15,", ..OLD };
    create_both(trial, old, Layout { order_by: NEW.order_by, ..old }).await?;
    load(trial, "", "2023-01-15", 180).await?;
    let before = checksums(trial).await?;
    trial.start(json!({"maxChunkRows": 10})).await?;
    let remedy = format!("SYSTEM START MERGES ON VOLUME `{}`.`cold`", trial.target);
    stops_with(&trial.switch().await?, "Blocked", &remedy)?;

    trial.sql_everywhere(&remedy).await?;
    trial.wake().await?;
    has_succeeded(trial, &trial.ending().await?, &before).await?;
    trial.sql_everywhere(&remedy.replace("START", "STOP")).await?;
    trial.sql_everywhere("INSERT INTO {table} (at) VALUES ('2023-01-16 12:00:00')").await?;
    history_is_cold(trial).await
}
