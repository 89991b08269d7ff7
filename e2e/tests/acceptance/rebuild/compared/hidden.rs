//! Rows that the copy misses, or that leave the target, without a trace in its block numbers.

use super::builds::{Build, in_builds};
use super::live::{Live, MERGE, PLAIN, REORDERED, REPLACING};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

const NEW: Table = Table { keys: REORDERED, ..REPLACING };

/// The new key is longer, so the candidate keeps the rows that the OPTIMIZE removes from the target.
// proves: Y-15
pub async fn deduplication(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Test, async |trial, build| {
        trial
            .create(Table { keys: "ORDER BY id", ..PLAIN }, Table { keys: "ORDER BY (id, user_id)", ..NEW })
            .await?;
        trial.sql("INSERT INTO {table} SELECT intDiv(number, 2), number, 1 FROM numbers(2000)").await?;
        let live = Live::caught_up(trial, build, json!({})).await?;
        trial.sql("OPTIMIZE TABLE {table} FINAL DEDUPLICATE BY id").await?;
        live.switches_with(1000).await
    })
    .await
}

/// A chunk and its proof both read through the policy, so they agree on a quarter of the rows.
// proves: Y-15
pub async fn row_policy(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Test, async |trial, build| {
        trial.create(REPLACING, NEW).await?;
        trial.insert_ids(0, 1000).await?;
        let live = Live::caught_up(trial, build, json!({})).await?;
        trial.sql(&format!("CREATE ROW POLICY quarter ON {{table}} USING id % 4 = 0 TO {USER}")).await?;
        trial.insert_ids(1000, 1000).await?;
        let rows = live.rows(2000).await?;
        // The operator may see the policy before it copies these rows.
        tokio::select! {
            copied = live.next_round() => copied?,
            blocked = trial.outcome() => drop(blocked?),
        }
        stops_with(&trial.switch().await?, "Blocked", "row policy hides")?;
        trial.sql(&format!("CREATE ROW POLICY exempt ON {{table}} USING 1 TO {USER}")).await?;
        trial.ending().await?;
        live.ends_with(&rows).await
    })
    .await
}

/// Attached parts store their earlier block numbers. After a merge, the rows of the second look as if they had been copied.
// proves: Y-15
pub async fn earlier_attach(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Test, async |trial, build| {
        let keys = &format!("{}, enable_block_number_column = 1", REPLACING.keys);
        trial.create(Table { keys, ..REPLACING }, NEW).await?;
        for first in [0, 1000] {
            trial.insert_ids(first, 1000).await?;
            trial.sql(MERGE).await?;
            trial.sql("ALTER TABLE {table} DETACH PARTITION 2026").await?;
        }
        // This stands for an ATTACH of long ago. One in the second of the start would be found in the log.
        trial.sql("ALTER TABLE {table} ATTACH PARTITION 2026 SETTINGS log_queries = 0").await?;
        let held = trial.hold_chunk(1)?;
        let live = Live::start(trial, build, json!({"maxChunkRows": 1000})).await?;
        trial.copied_until(&held).await?;
        // The operator proves the first chunk before it sees this.
        trial.change(json!({"suspend": true})).await?;
        held.release();
        trial.suspend().await?;
        trial.until_true("SELECT count() = 1000 FROM {table}__pub_new").await?;
        trial.sql(MERGE).await?;
        trial
            .has_rows(
                "SELECT DISTINCT _block_number FROM {table} WHERE id < 2000",
                "SELECT arrayJoin([1, 2])",
            )
            .await?;
        live.switches_with(2000).await
    })
    .await
}

// proves: Y-15
pub async fn second_verb(s: &mut Stage) -> Result<()> {
    dropped_part(s, Build::Test, &["ALTER TABLE {table} DROP PARTITION 1999, DROP PART '{part}'"]).await
}

// proves: Y-15
pub async fn expired_entry(s: &mut Stage) -> Result<()> {
    let expire = "ALTER TABLE system.query_log DELETE WHERE startsWith(query, 'ALTER TABLE {table} ')";
    dropped_part(s, Build::Shipped, &["ALTER TABLE {table} DROP PART '{part}'", "SYSTEM FLUSH LOGS", expire])
        .await
}

/// Between two looks of the operator, these statements drop a copied part, and a merge closes the gap.
async fn dropped_part(s: &mut Stage, telling: Build, statements: &[&str]) -> Result<()> {
    in_builds(s, telling, async |trial, build| {
        trial.create(REPLACING, NEW).await?;
        let middle = trial.insert_three_parts(100).await?;
        let live = Live::caught_up(trial, build, json!({})).await?;
        trial.suspend().await?;
        for statement in statements {
            trial.sql(&statement.replace("{part}", &middle)).await?;
        }
        trial.sql(MERGE).await?;
        live.switches_with(200).await
    })
    .await
}
