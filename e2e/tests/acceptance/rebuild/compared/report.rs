//! The status, the receipt and the command say what was compared, and what was left out.

use super::builds::{Build, in_builds};
use super::live::{Live, MERGE, PLAIN, REORDERED, REPLACING};
use crate::commands::cli::text;
use crate::commands::receipts::{receipt, verified};
use crate::rebuild::trial::{Table, Trial, has_outcome};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug, Default, Deserialize, PartialEq)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Comparison {
    rows: u64,
    rows_left_out: u64,
    rows_expiring: u64,
    columns_left_out: Vec<String>,
    query_log_missing: bool,
}

/// Rows that expire within an hour are left out, because either table may delete them first.
// proves: Y-15
pub async fn expiring_rows(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Shipped, async |trial, build| {
        trial
            .create(
                Table { keys: "ORDER BY id TTL at", ..PLAIN },
                Table { keys: "ORDER BY user_id TTL at", ..PLAIN },
            )
            .await?;
        let expiry = "now() + if(number < 100, 1800, 86400)";
        trial
            .sql(&format!("INSERT INTO {{table}} SELECT number, number % 7, {expiry} FROM numbers(1000)"))
            .await?;
        reports(
            trial,
            build,
            Comparison { rows: 900, rows_left_out: 100, rows_expiring: 100, ..Comparison::default() },
        )
        .await?;
        trial.has_rows("SELECT id FROM {table}", "SELECT number FROM numbers(1000)").await
    })
    .await
}

/// A merge may keep any of a key's values in a column that is not summed.
// proves: Y-15
pub async fn unsummed_column(s: &mut Stage) -> Result<()> {
    const ROWS: &str = "SELECT number, number % 7, 2, toString(number) FROM numbers(500)";
    in_builds(s, Build::Shipped, async |trial, build| {
        let columns = "id UInt64, site UInt32, hits UInt64, note String";
        let old = Table { columns, engine: "SummingMergeTree(hits)", keys: "ORDER BY (id, site)" };
        trial.create(old, Table { keys: "ORDER BY (site, id)", ..old }).await?;
        trial.sql(&format!("INSERT INTO {{table}} {ROWS}")).await?;
        let columns_left_out = vec!["note".to_owned()];
        reports(trial, build, Comparison { rows: 500, columns_left_out, ..Comparison::default() }).await?;
        // The rows of so small a table are copied in the pause, and its size must include them.
        let stored = "SELECT sum(bytes_on_disk) FROM system.parts WHERE database || '.' || table = '{table}' AND active";
        trial.has_rows(stored, &format!("SELECT {}", trial.ending().await?["size"]["newBytes"])).await?;
        trial.has_rows("SELECT * FROM {table} FINAL", ROWS).await
    })
    .await
}

async fn reports(trial: &Trial<'_>, build: Build, wanted: Comparison) -> Result<()> {
    build.start(trial, json!({})).await?;
    let status = trial.switch().await?;
    has_outcome(&status, &["Succeeded"])?;
    let receipt = receipt(trial.stage, status["publication"].as_str().unwrap(), &[]).await?;
    for report in [&status, &receipt["extension"]["rebuild"]] {
        let found = Comparison::deserialize(&report["comparison"]).ok();
        expect(&format!("the comparison in {report}"), &found.as_ref(), &Some(&wanted))?;
    }
    verified(trial.stage, &receipt, false, 0).await.map(drop)
}

// proves: Y-15
pub async fn command(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "command");
    trial.create_beside("", PLAIN).await?;
    trial.insert_ids(0, 789).await?;
    let args = [&trial.target, "--order-by", "user_id", "--yes", "--max-pause", "60s", "--timeout", "4m"];
    let output = s.run_rebuild(&args).await?;
    let said = text(&output);
    let has_the_line = said.lines().any(|line| line.contains("compared") && line.contains("789"));
    expect(&said, &(output.status.code(), has_the_line), &(Some(0), true))
}

/// Neither the result nor the preview of the undo promises the old values.
// proves: Y-10
pub async fn undo_of_a_conversion(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "sellers");
    trial.create_beside("", PLAIN).await?;
    trial.sql("INSERT INTO {table} SELECT number, number, 0 FROM numbers(10)").await?;
    let change = [&trial.target, "--order-by", "user_id", "--set", "user_id=user_id*100"];
    s.rebuild_command(&change, 0, &["--undo", "does not restore", "computed or dropped: user_id."]).await?;
    s.rebuild_command(&[&trial.target, "--undo"], 0, &["convert them back with --set: user_id"]).await?;
    trial.has_rows("SELECT user_id FROM {table}", "SELECT number * 100 FROM numbers(10)").await
}

/// The repair takes several chunks, and the status names its cause meanwhile.
// proves: Y-15
pub async fn difference(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.create(REPLACING, Table { keys: REORDERED, ..REPLACING }).await?;
        let middle = trial.insert_three_parts(100).await?;
        let live = Live::caught_up(trial, build, json!({"maxChunkRows": 100})).await?;
        trial.suspend().await?;
        trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{middle}' SETTINGS log_queries = 0")).await?;
        trial.sql(MERGE).await?;
        let names_it = |status: &Value| status["conditions"].to_string().contains("the comparison found");
        let (status, ()) =
            futures::try_join!(trial.wait("the difference", names_it), live.switches_with(200))?;
        expect(&format!("the difference in a status up to {status}"), &names_it(&status), &true)
    })
    .await
}
