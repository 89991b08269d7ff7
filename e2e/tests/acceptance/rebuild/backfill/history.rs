//! Targets that know more than their sources.

use super::rollups::{DAILY, LATEST, Rollup, SOURCE, STATES, TAGGED, page_views};
use crate::rebuild::trial::{Table, Trial, has_outcome, is_selected, play_all, same_rows, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::json;

const DROP_JANUARY: &str = "ALTER TABLE {table}_raw DROP PARTITION 202601";
const THIN_JANUARY: &str = "ALTER TABLE {table}_raw DELETE WHERE toMonth(at) = 1 AND id % 2 = 0";
/// No merge has removed a row yet, but the next one will.
const EXPIRE_JANUARY: &str = "ALTER TABLE {table}_raw MODIFY TTL at + INTERVAL 1 DAY WHERE toMonth(at) = 1 SETTINGS materialize_ttl_after_modify = 0";
const CORRECT_JANUARY: &str = "INSERT INTO {table} VALUES ('2026-01-30', 1, 1, 0)";
/// No total shrinks, because the backfill adds more to this key.
const OUTWEIGHED: &str =
    "INSERT INTO {table} SELECT day, site, 1, 1 FROM {table} WHERE day = '2026-02-03' LIMIT 1";

#[derive(Clone, Copy, PartialEq)]
enum Answer {
    Keep,
    Accept,
    /// The loss arises just before the pause.
    KeepLate,
}

// proves: Y-13
pub async fn lost(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [
        ("dropped", (&DAILY, DROP_JANUARY, Answer::Keep)),
        ("accepted", (&DAILY, DROP_JANUARY, Answer::Accept)),
        ("thinned_states", (&STATES, THIN_JANUARY, Answer::Keep)),
        ("thinned_rows", (&TAGGED, THIN_JANUARY, Answer::Keep)),
        ("expiring", (&DAILY, EXPIRE_JANUARY, Answer::Keep)),
        ("outweighed", (&DAILY, OUTWEIGHED, Answer::Accept)),
        ("late_correction", (&DAILY, CORRECT_JANUARY, Answer::KeepLate)),
        (
            "newer_version",
            (&LATEST, "INSERT INTO {table} VALUES (7, 'manual', '2026-03-01')", Answer::Accept),
        ),
    ];
    let inputs =
        inputs.into_iter().filter(|(name, _)| is_selected(name)).map(|(name, it)| (name.to_owned(), it));
    play_all(s, inputs, async |trial, (rollup, loss, answer)| play(trial, rollup, loss, answer).await).await
}

async fn play(trial: &Trial<'_>, rollup: &Rollup, loss: &str, answer: Answer) -> Result<()> {
    trial.create_rollup(rollup.table, SOURCE).await?;
    trial.create_beside("_wanted", rollup.table).await?;
    trial.create_views("_wanted", rollup.queries).await?;
    // February lacks these rows, so it has to be recomputed.
    trial
        .sql(&format!(
            "INSERT INTO {{table}}_raw {} WHERE number * 7919 % 500009 > 300000",
            page_views(0, 500)
        ))
        .await?;
    trial.create_views("", rollup.queries).await?;
    trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(500, 2_000))).await?;
    let spec = json!({"backfill": {}});
    if answer == Answer::KeepLate {
        let pause = format!("{}_raw` MODIFY SETTING max_parts", trial.target);
        let held = trial
            .stage
            .env
            .rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Alter).containing(pause))?;
        trial.start_with_only(spec).await?;
        held.reached(1, crate::rebuild::bed::LONG).await?;
        trial.sql(loss).await?;
        held.release();
        trial.sql(&loss.replace("{table}", "{table}_wanted")).await?;
    } else {
        trial.sql(loss).await?;
        trial.start_with_only(spec).await?;
    }
    let status = trial.outcome().await?;
    stops_with(&status, "Blocked", "LostHistory")?;
    let cause = match loss {
        DROP_JANUARY => "vanish",
        EXPIRE_JANUARY => "expire",
        OUTWEIGHED => "directly",
        _ => "shrink",
    };
    stops_with(&status, "Blocked", cause)?;
    let listed = status["error"]["message"].as_str().and_then(|it| it.rsplit(' ').next());
    if loss != OUTWEIGHED {
        expect("the partitions", &listed, &Some(if rollup.name == LATEST.name { "all" } else { "202601" }))?;
    }
    if answer == Answer::Accept {
        trial.sql("TRUNCATE TABLE {table}_wanted").await?;
        trial.sql(&format!("INSERT INTO {{table}}_wanted {}", rollup.queries[0])).await?;
        trial.change(json!({"accept": ["LostHistory"]})).await?;
    } else {
        trial.change(json!({"backfill": {"keepPartitions": ["202601"]}})).await?;
    }
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows(rollup.read, &rollup.read.replace("{table}", "{table}_wanted")).await
}

/// The first backfill takes its mark off the source while the second is suspended, and a merge then loses the block numbers.
// proves: Y-2, Y-12
pub async fn shared_source(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let (first, second) = (Trial::new(s, "first"), Trial::new(s, "second"));
    first.create_rollup(DAILY.table, Table { keys: "ORDER BY id", ..SOURCE }).await?;
    second.create(DAILY.table, DAILY.table).await?;
    let source = format!("{}_raw", first.target);
    let (query, before) = (
        DAILY.queries[0].replace("{table}_raw", &format!("{{db}}.{source}")),
        first.definitions(&source).await?,
    );
    first.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 1_000))).await?;
    for trial in [&first, &second] {
        trial.create_views("", &[&query]).await?;
        trial.start(json!({"backfill": {}})).await?;
        trial.caught_up().await?;
    }
    second.suspend().await?;
    has_outcome(&first.switch().await?, &["Succeeded"])?;
    first.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(1_000, 10))).await?;
    first.sql("OPTIMIZE TABLE {table}_raw FINAL").await?;
    second.change(json!({"suspend": false})).await?;
    has_outcome(&second.switch().await?, &["Succeeded"])?;
    for trial in [&first, &second] {
        trial.has_rows(DAILY.read, &query).await?;
    }
    same_rows(0, first.definitions(&source).await?.iter(), before.iter())
}
