//! Table changes modelled on public migrations, each with its right result. `REBUILD_ONLY=NAME` plays one.

mod columns;
mod keys;
mod traffic;

use super::trial::{Table, Trial, error_names, has_outcome, is_selected, play_all, set_profile};
use crate::stage::{Stage, expect};
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::proxy::StatementKind;
use publication_e2e::{Error, Result};
use serde_json::Value;
use std::cell::Cell;
use std::time::Duration;

const TOO_MANY_PARTS: i32 = 252;
const TABLE_UUID_MISMATCH: i32 = 741;

#[derive(Clone, Copy)]
struct Migration {
    name: &'static str,
    old: Table<'static>,
    new: Table<'static>,
    /// Further fields of the TableRebuild, as YAML.
    spec: &'static str,
    load: &'static [&'static str],
    meanwhile: Meanwhile,
    ending: Ending,
    /// Reads the target after the rebuild, whatever its ending.
    read: &'static str,
    /// Gives the right answer without reading a table. `{n}` is the number of repeated statements.
    wanted: &'static str,
}

/// What clients do during the rebuild. In a repeated statement, `{n}` counts from 0.
#[derive(Clone, Copy)]
enum Meanwhile {
    Nothing,
    AfterFirstChunk(&'static str),
    UntilCaughtUp { statement: &'static str, pace: Duration },
    Throughout { statement: &'static str, pace: Duration },
}

#[derive(Clone, Copy)]
enum Ending {
    Succeeds,
    /// Before the switch.
    Fails {
        naming: &'static [&'static str],
    },
    /// Failed or blocked, at any time before the switch.
    Stops {
        naming: &'static [&'static str],
    },
    /// Before the target's settings are touched.
    Refused {
        naming: &'static [&'static str],
    },
}

// proves: Y-1, Y-5
pub async fn of_keys_and_columns(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let json = if s.lane == Lane::V24_8 { &[] } else { columns::JSON };
    play_list(s, &[keys::ALL, columns::ALL, json].concat()).await
}

// proves: Y-1
pub async fn with_bad_expressions(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let private = format!("{}_private", s.database);
    for statement in [
        format!("CREATE DATABASE {private}"),
        format!("CREATE TABLE {private}.people (id UInt64, email String) ENGINE = Join(ANY, LEFT, id)"),
    ] {
        s.env.cluster.sql_everywhere(&statement).await?;
    }
    play_list(s, columns::BAD_EXPRESSIONS).await
}

// proves: Y-3
pub async fn throttled(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    play_list(s, traffic::THROTTLED).await
}

// proves: Y-2
pub async fn with_a_deduplicating_profile(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let mut profile = "insert_deduplicate = 1, insert_deduplication_token = 'same'".to_owned();
    // Where a server has this setting, it overrides `insert_deduplicate`.
    if s.on_first("SELECT count() FROM system.settings WHERE name = 'deduplicate_insert_select'").await?
        == "1"
    {
        profile.push_str(", deduplicate_insert_select = 'enable_even_for_bad_queries'");
    }
    set_profile(s, &profile).await?;
    play_list(s, traffic::EQUAL_BLOCKS).await?;
    set_profile(s, "NONE").await
}

async fn play_list(s: &Stage, list: &[Migration]) -> Result<()> {
    let selected = list.iter().filter(|migration| is_selected(migration.name));
    play_all(s, selected.map(|migration| (migration.name.to_owned(), migration)), play).await
}

async fn play(trial: &Trial<'_>, migration: &Migration) -> Result<()> {
    trial.create(migration.old, migration.new).await?;
    for statement in migration.load {
        trial.sql(statement).await?;
    }
    let survivor =
        if matches!(migration.ending, Ending::Succeeds) { &trial.candidate } else { &trial.target };
    let definitions = trial.definitions(survivor).await?;
    let repeated = copy(trial, migration).await?;
    judge_ending(trial, migration.ending, &trial.switch().await?)?;
    trial.has_rows(migration.read, &migration.wanted.replace("{n}", &repeated.to_string())).await?;
    trial.ends_as(&definitions).await
}

/// Starts the rebuild and plays the clients. Gives the number of repeated statements.
async fn copy(trial: &Trial<'_>, migration: &Migration) -> Result<u64> {
    let spec = format!("{{{}}}", migration.spec.replace("{db}", &trial.stage.database));
    let spec = serde_yaml::from_str(&spec).context("the spec")?;
    match migration.meanwhile {
        Meanwhile::Nothing => trial.start(spec).await.map(|()| 0),
        Meanwhile::AfterFirstChunk(statement) => {
            let first_chunk = trial.hold_chunk(1)?;
            trial.start(spec).await?;
            trial.copied_until(&first_chunk).await?;
            let written = trial.sql(statement).await;
            first_chunk.remove();
            written.map(|_| 0)
        }
        Meanwhile::UntilCaughtUp { statement, pace } => {
            trial.start(spec).await?;
            repeat(trial, statement, pace, trial.caught_up()).await
        }
        Meanwhile::Throughout { statement, pace } => {
            trial.start(spec).await?;
            repeat(trial, statement, pace, trial.switch()).await
        }
    }
}

async fn repeat(
    trial: &Trial<'_>,
    statement: &str,
    pace: Duration,
    until: impl Future<Output = Result<Value>>,
) -> Result<u64> {
    let is_over = Cell::new(false);
    let client = async {
        let mut acknowledged = 0;
        while !is_over.get() {
            match trial.sql(&statement.replace("{n}", &acknowledged.to_string())).await {
                Ok(_) => acknowledged += 1,
                Err(Error::Sql { code: Some(TOO_MANY_PARTS | TABLE_UUID_MISMATCH), .. }) => {}
                Err(error) => return Err(error),
            }
            tokio::time::sleep(pace).await;
        }
        Ok(acknowledged)
    };
    let (acknowledged, ()) = tokio::try_join!(client, async { until.await.map(|_| is_over.set(true)) })?;
    Ok(acknowledged)
}

fn judge_ending(trial: &Trial, ending: Ending, status: &Value) -> Result<()> {
    let words = match ending {
        Ending::Succeeds => return has_outcome(status, &["Succeeded"]),
        Ending::Fails { naming } => {
            has_outcome(status, &["Failed"])?;
            naming
        }
        Ending::Stops { naming } => {
            has_outcome(status, &["Failed", "Blocked"])?;
            naming
        }
        Ending::Refused { naming } => {
            has_outcome(status, &["Failed", "Blocked"])?;
            let target = format!("`{}`", trial.target);
            let sent = trial.stage.env.records().into_iter().map(|record| record.statement);
            let alters = sent.filter(|sent| sent.kind == StatementKind::Alter && sent.text.contains(&target));
            expect("ALTERs of the target", &alters.count(), &0)?;
            naming
        }
    };
    for word in words {
        expect(&format!("{word} in {}", status["error"]), &error_names(status, word), &true)?;
    }
    Ok(())
}
