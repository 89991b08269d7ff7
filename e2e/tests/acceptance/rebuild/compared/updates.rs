//! UPDATEs of copied rows that a later change hides.

use super::builds::{Build, in_builds};
use super::live::{Live, PLAIN, REORDERED};
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::Table;
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

const OLD: Table =
    Table { columns: "id UInt64, user_id UInt32, at DateTime, older UInt8, newer UInt8", ..PLAIN };
const NEW: Table = Table { keys: REORDERED, ..OLD };

/// The older of two lightweight UPDATEs ends last, so its patch does not raise the partition's highest version.
// proves: Y-15
pub async fn overlapping(s: &mut Stage) -> Result<()> {
    const SETTINGS: &str = "SETTINGS allow_experimental_lightweight_update = 1, http_receive_timeout = 60";
    // This version has no lightweight UPDATE.
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    in_builds(s, Build::Shipped, async |trial, build| {
        let keys = &format!("{}, enable_block_number_column = 1, enable_block_offset_column = 1", OLD.keys);
        trial.create(Table { keys, ..OLD }, NEW).await?;
        trial.insert_ids(0, 1000).await?;
        let live = Live::caught_up(trial, build, json!({})).await?;

        // The older UPDATE reads its id through the proxy, which holds it until the operator has seen the newer one.
        let (env, gate) = (&trial.stage.env, format!("gate_of_{}", trial.target));
        let held = env.rule(Rule::new(Fault::HoldRequest).containing(&gate))?;
        let id = format!("url('{}/?query=SELECT%207%20AS%20{gate}', TSV, 'id UInt64')", env.proxy(0)?.url());
        let older = format!("UPDATE {{table}} SET older = 1 WHERE id IN (SELECT id FROM {id}) {SETTINGS}");
        let newer = async {
            held.reached(1, LONG).await?;
            trial.sql(&format!("UPDATE {{table}} SET newer = 1 WHERE id < 500 {SETTINGS}")).await?;
            // The second round shows that the first has been proved.
            live.next_round().await?;
            live.next_round().await?;
            held.release();
            Ok(())
        };
        futures::try_join!(trial.sql(&older), newer)?;
        trial.has_rows("SELECT sum(older), sum(newer) FROM {table}", "SELECT 1, 500").await?;
        live.switches_with(1000).await
    })
    .await
}

/// The server lists only its last mutation, which is a DELETE that the candidate can repeat.
// proves: Y-15
pub async fn forgotten(s: &mut Stage) -> Result<()> {
    s.restart_servers_with(
        "<merge_tree><finished_mutations_to_keep>1</finished_mutations_to_keep></merge_tree>",
    )
    .await?;
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.create(OLD, NEW).await?;
        trial.insert_ids(0, 1000).await?;
        let live = Live::caught_up(trial, build, json!({})).await?;
        trial.suspend().await?;
        trial.sql("ALTER TABLE {table} UPDATE older = 1 WHERE id < 500").await?;
        trial.sql("ALTER TABLE {table} DELETE WHERE id < 100").await?;
        trial
            .until_true("SELECT count() = 1 FROM system.mutations WHERE database || '.' || table = '{table}'")
            .await?;
        live.switches_with(900).await
    })
    .await
}
