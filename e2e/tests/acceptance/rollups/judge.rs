//! Generated schemas, publications and faults. The judge is a twin schema into which the final rows are simply inserted.
//! `ROLLUP_SEEDS=0..100` plays more seeds, a quarter of them on each kind of cluster.

use super::schema::{ALL, DAYS, Rollup, Schema, partition};
use super::{delete, outcome};
use crate::looks::text;
use crate::seeds::play_share;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, Rule};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use std::time::Duration;

/// An insert may have to wait for the operator, which is held.
const HEAD_START: Duration = Duration::from_millis(500);

/// What happens while one statement of the operator is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Nothing,
    /// A row is inserted into this day, which no publication replaces.
    Insert(&'static str),
    OperatorIsKilled,
    ServerIsKilled,
}

// proves: Z-1, Z-2, Z-3, Z-5, Z-6, Z-7
pub async fn seeds(s: &mut Stage, kind: u64) -> Result<()> {
    play_share(s, "ROLLUP_SEEDS", kind, play).await
}

fn draw_rollups(random: &mut StdRng) -> Vec<Rollup> {
    let (count, mut chosen) = (random.random_range(1..=3), Vec::<Rollup>::new());
    while chosen.len() < count {
        let rollup = ALL[random.random_range(0..ALL.len())];
        let has = |name: &str| chosen.iter().any(|other| other.name == name);
        let is_wanted = if rollup.source == "views" { random.random_bool(0.5) } else { has(rollup.source) };
        if is_wanted && !has(rollup.name) {
            chosen.push(rollup);
        }
    }
    let sources = Vec::from_iter(chosen.iter().map(|rollup| rollup.source));
    for rollup in chosen.iter_mut().filter(|rollup| !sources.contains(&rollup.name)) {
        rollup.is_inner = random.random_bool(0.25);
    }
    chosen
}

async fn play(s: &mut Stage, random: &mut StdRng, story: &mut Vec<String>) -> Result<()> {
    let rollups = draw_rollups(random);
    story.extend(
        rollups
            .iter()
            .map(|rollup| format!("{}{}", rollup.name, if rollup.is_inner { " without TO" } else { "" })),
    );
    let mut schema = Schema::create(s, &rollups).await?;
    let (is_whole, first) = (random.random_bool(0.4), random.random_range(0..DAYS.len()));
    let days = &DAYS[first..DAYS.len().min(first + random.random_range(1..=2))];
    let (publication, mut loads) = schema.candidate(s, days, is_whole).await?;
    story.push(format!("publish {} {days:?}", if is_whole { "the table with" } else { "the days" }));
    let status = attempt(s, random, (&mut schema, &publication), story).await?;
    if is_live(&status) {
        std::mem::swap(&mut schema.loads, &mut loads);
    }
    schema.matches_its_twin(s).await?;
    if status["outcome"] != "Succeeded" || random.random_bool(0.55) {
        return Ok(());
    }

    story.push("roll back".to_owned());
    let infix = if is_whole { "pub" } else { "part" };
    let mut back = Publication::new(SPACE, &format!("{}-back", s.database), &s.database, "views", 0)
        .candidate(&format!("views__{infix}_back"))
        .with(json!({"restore": {"operationId": status["operationId"]}}));
    back.rows = json!({"min": 0, "allowEmptyShards": true});
    if !is_whole {
        back = back.with(json!({"partitions": Vec::from_iter(days.iter().map(|day| partition(day)))}));
    }
    if is_live(&attempt(s, random, (&mut schema, &back), story).await?) {
        schema.loads = loads;
    }
    schema.matches_its_twin(s).await
}

/// Follows the remedy for a plain table that has its old partition again (T-4).
async fn replace_by_hand(s: &Stage, name: &str, message: &str) -> Result<Value> {
    let after = |words: &str| {
        message
            .split_once(words)
            .and_then(|(_, rest)| rest.split([' ', ';']).next())
            .context(message.to_owned())
    };
    let (partition, table, source) = (after("partition ")?, after(" of ")?, after("the new rows are in ")?);
    s.on_first(&format!(
        "ALTER TABLE {{db}}.`{table}` REPLACE PARTITION ID '{partition}' FROM {{db}}.`{source}`"
    ))
    .await?;
    s.env
        .control_plane
        .merge_patch(Kind::Publication, SPACE, name, &json!({"metadata": {"labels": {"look": "again"}}}))
        .await?;
    let has_gone_on = |object: &Value| {
        let status = &object["status"];
        (status["outcome"].is_string() && status["error"]["message"] != message).then(|| status.clone())
    };
    s.wait(name, "the next outcome", has_gone_on).await
}

fn is_live(status: &Value) -> bool {
    status["outcome"] == "Succeeded" || status["error"]["code"] == "LATE_WRITES"
}

/// Plays one publication to its end, with one event at one of its statements.
async fn attempt(
    s: &mut Stage,
    random: &mut StdRng,
    (schema, publication): (&mut Schema, &Publication),
    story: &mut Vec<String>,
) -> Result<Value> {
    let mut events =
        vec![Event::Nothing, Event::OperatorIsKilled, Event::OperatorIsKilled, Event::ServerIsKilled];
    if publication.candidate.contains("__part_") {
        events.extend(["2026-01-02", "2026-02-20", "2026-03-01"].map(Event::Insert));
    }
    let statements = if publication.candidate.contains("__part_") { 20 } else { 8 };
    let event = *events.choose(random).context("an event")?;
    let (statement, member) = (
        random.random_range(1..=statements * (1 + schema.rollups.len())),
        random.random_range(0..s.env.cluster.members.len()),
    );
    let fault = if random.random_bool(0.5) { Fault::HoldRequest } else { Fault::HoldAnswer };
    story.push(format!("{event:?} at {fault:?} {statement}"));
    let held = s.env.rule(Rule::new(fault).mutations().containing(&s.database).nth(statement))?;
    s.env.publish(publication).await?;
    tokio::select! {
        reached = held.reached(1, 2 * SOON) => reached?,
        status = outcome(s, Kind::Publication, &publication.name) => status.map(drop)?,
    }
    story.extend((held.hits() == 0).then(|| "after the end".to_owned()));
    match event {
        Event::Nothing => held.remove(),
        Event::Insert(day) => {
            let insert = schema.write(s, day);
            let inserting = s.on_first(&insert);
            tokio::pin!(inserting);
            let early = tokio::time::timeout(HEAD_START, &mut inserting).await;
            held.remove();
            match early {
                Ok(result) => result?,
                Err(_) => inserting.await?,
            };
        }
        Event::OperatorIsKilled => {
            s.env.operator(0)?.kill9().await?;
            held.remove();
            s.one_operator().await?;
        }
        Event::ServerIsKilled => {
            s.env.kill_member(member).await?;
            held.remove();
            s.env.restart_member(member).await?;
        }
    }
    let mut status = outcome(s, Kind::Publication, &publication.name).await?;
    while event == Event::ServerIsKilled && status["error"]["code"] == "PARTIAL_TERMINAL" {
        story.push("the restart has brought back old parts".to_owned());
        status = replace_by_hand(s, &publication.name, text(&status["error"]["message"])).await?;
    }
    story.push(format!("{} {}", text(&status["outcome"]), text(&status["error"]["code"])).trim().to_owned());
    if status["error"]["code"] == "LATE_WRITES" && matches!(event, Event::Insert(_)) {
        // The status must name each rollup that lacks the row.
        let said = status["conditions"].to_string();
        let is_named = |name: &str| said.contains(&format!("backfill {}.{name} ", s.database));
        let inner_is_named = said.contains(&format!("backfill {}..inner", s.database));
        schema.unjudged = schema
            .rollups
            .iter()
            .filter(|it| if it.is_inner { inner_is_named } else { is_named(it.name) })
            .map(|it| it.name)
            .collect();
    } else if status["outcome"] != "Succeeded" {
        // A statement that a killed process has not sent may end the publication, with nothing changed.
        let is_excused =
            matches!(event, Event::OperatorIsKilled | Event::ServerIsKilled) && status["outcome"] == "Failed";
        expect(&format!("whether a fault explains {status}"), &is_excused, &true)?;
        delete(s, Kind::Publication, &publication.name).await?;
    }
    Ok(status)
}
