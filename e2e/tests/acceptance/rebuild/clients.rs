//! Y-9: what the preview says of clickhouse-connect and clickhouse-driver is what happens to them.

use super::trial::{Table, Trial, has_outcome, stops_with, warns_of};
use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};
use serde_json::json;
use tokio::process::Command;

pub const CASES: &[Case] = &[
    case("rebuild_python_clients_and_swapped_columns", ONE_SERVER, |s| Box::pin(swapped_columns(s))),
    case("rebuild_python_clients_and_other_columns", ONE_SERVER, |s| Box::pin(other_columns(s))),
    case("rebuild_python_clients_do_not_retry", ONE_SERVER, |s| Box::pin(no_retry(s))),
];

const ORDERS: Table =
    Table { columns: "buyer UInt32, seller UInt32", engine: "MergeTree", keys: "ORDER BY tuple()" };
const READ: &str = "SELECT buyer, seller FROM {table}";

/// Whether one insert of `clients.py` succeeds. `tools/requirements/recipes.txt` pins both libraries.
async fn inserts(trial: &Trial<'_>, way: &str) -> Result<bool> {
    let server = trial.stage.env.cluster.member(0)?;
    let ports = [server.http().port().to_string(), trial.stage.on_first("SELECT tcpPort()").await?];
    let (user, password) = server.login();
    let python = paths::existing(paths::root().join(".tools/venv-recipes/bin/python"), "tools/setup test")?;
    let mut command = Command::new(python);
    command.env_clear().args(["-c", include_str!("clients.py"), way, &trial.stage.database, &trial.target]);
    Ok(command.args(ports).args([user, password]).output().await.context("clients.py")?.status.success())
}

async fn with_a_writer<'a>(s: &'a Stage, way: &str, columns: &str) -> Result<Trial<'a>> {
    let trial = Trial::new(s, way);
    trial.create(ORDERS, Table { columns, ..ORDERS }).await?;
    expect("the insert before the rebuild", &inserts(&trial, way).await?, &true)?;
    trial.start_with_only(json!({})).await?;
    Ok(trial)
}

// proves: Y-9
async fn swapped_columns(s: &mut Stage) -> Result<()> {
    const SWAPPED: &str = "seller UInt32, buyer UInt32";
    s.allow_rebuilds(|_| {}).await?;
    let trial = with_a_writer(s, "positional", SWAPPED).await?;
    stops_with(&trial.outcome().await?, "Blocked", "ChangedColumns")?;
    trial.cancel().await?;
    for (way, client) in [("named", "[clickhouse-connect/"), ("driver", "python-driver, last insert ")] {
        let trial = with_a_writer(s, way, SWAPPED).await?;
        // A client that the log does not show could still insert by position.
        stops_with(&trial.outcome().await?, "Blocked", "any client")?;
        trial.change(json!({"accept": ["ChangedColumns"]})).await?;
        let status = trial.ending().await?;
        has_outcome(&status, &["Succeeded"])?;
        expect(&format!("{client} in {status}"), &status["writers"].to_string().contains(client), &true)?;
        expect("the insert after the switch", &inserts(&trial, way).await?, &true)?;
        trial.has_rows(READ, "SELECT 1, 2 FROM numbers(2)").await?;
    }
    Ok(())
}

// proves: Y-9
async fn other_columns(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    for (way, columns, words) in [
        ("positional", "buyer UInt32, seller UInt32, note String", ["clickhouse-connect/", "column_names"]),
        ("driver", "buyer UInt32, seller String", ["python-driver", "seller as String"]),
    ] {
        let trial = with_a_writer(s, way, columns).await?;
        let status = trial.outcome().await?;
        has_outcome(&status, &["Succeeded"])?;
        warns_of(&status, &words)?;
        expect("the insert after the switch", &inserts(&trial, way).await?, &false)?;
        trial.has_rows(READ, "SELECT 1, 2").await?;
    }
    Ok(())
}

/// The guide says that both give up at error 252.
async fn no_retry(s: &mut Stage) -> Result<()> {
    let trial = Trial::new(s, "paused");
    trial
        .create_beside("", Table { keys: "ORDER BY tuple() SETTINGS max_parts_in_total = 0", ..ORDERS })
        .await?;
    for way in ["positional", "driver"] {
        expect("the insert into a paused table", &inserts(&trial, way).await?, &false)?;
    }
    trial.sql("SYSTEM FLUSH LOGS").await?;
    let refused =
        "SELECT count() FROM system.query_log WHERE current_database = '{db}' AND exception_code = 252";
    s.everywhere_gives(refused, "2").await
}
