//! A busy partition that is too large to be compared again inside the pause.

use super::builds::{Build, in_builds};
use super::live::{Live, MERGE, REPLACING};
use crate::rebuild::PAUSED;
use crate::rebuild::trial::Table;
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::proxy::StatementKind;
use serde_json::json;

/// Three such parts have 240 MB before compression.
const PART_ROWS: u64 = 20_000;
const OLD: Table = Table {
    columns: "id UInt64, user_id UInt32, at DateTime, text String DEFAULT repeat('wide', 1000)",
    keys: "ORDER BY (id, user_id) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1",
    ..REPLACING
};

#[derive(Clone, Copy)]
pub enum Moment {
    AfterTheCopy,
    /// The tables have been compared by then.
    BeforeThePause,
}

/// A part is dropped, and a new row merges with all others. Every key is then in a part that is newer than the copy.
// proves: Y-15
pub async fn dropped_part(s: &mut Stage, moment: Moment) -> Result<()> {
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.create(OLD, Table { keys: "ORDER BY (user_id, id)", ..OLD }).await?;
        let middle = trial.insert_three_parts(PART_ROWS).await?;
        let live = Live::caught_up(trial, build, json!({"maxPauseSeconds": 10})).await?;
        let hide = async || {
            trial
                .sql(&format!("ALTER TABLE {{table}} DROP PART '{middle}' SETTINGS log_queries = 0"))
                .await?;
            trial.insert_ids(3 * PART_ROWS, 1).await?;
            trial.sql(MERGE).await
        };
        let left = 2 * PART_ROWS as usize + 1;
        match moment {
            Moment::AfterTheCopy => {
                trial.suspend().await?;
                hide().await?;
                live.switches_with(left).await
            }
            Moment::BeforeThePause => {
                let pause = trial.switch_until(StatementKind::Update, PAUSED).await?;
                hide().await?;
                let rows = live.rows(left).await?;
                pause.release();
                live.ends_with(&rows).await
            }
        }
    })
    .await
}
