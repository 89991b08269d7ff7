//! Generated changes of a view under writers, a reader and kills. The judge is the live query over all source rows, in plain SQL.
//! `VIEW_SEEDS=0..60` plays more seeds, a quarter of them on each kind of cluster.

use super::{BY_COHORT, FILTERED, PLAIN, WITH_COHORT, WITH_USERS, apply, ends, with_to, without_to, writers};
use crate::rebuild::kills::{Victim, kill_while_held};
use crate::rebuild::{DISPATCH, PAUSED, SEALED, on};
use crate::seeds::play_share;
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::proxy::Fault;
use publication_e2e::proxy::StatementKind::{self, Alter, Create, Drop, Exchange, Insert, Rename, Update};
use publication_e2e::{Error, Result};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinSet;

/// A server may be down or read-only. While the old view is dropped, an insert can also miss its inner table.
const WHILE_A_VIEW_GOES: &[Option<i32>] = &[None, Some(242), Some(60), Some(218)];

/// A statement of the operator, by its kind and a part of its text.
type Moment = (StatementKind, &'static str);

/// The writers stop before a server is killed at one of these, because ClickHouse may store half of an insert then.
const BEFORE_THE_PAUSE: [Moment; 3] = [(Insert, "'too late'"), (Update, PAUSED), (Create, "CREATE TABLE")];
const OF_A_CHANGE: [Moment; 8] = [
    BEFORE_THE_PAUSE[0],
    BEFORE_THE_PAUSE[1],
    (Update, SEALED),
    (Update, DISPATCH),
    (Exchange, ""),
    (Alter, "MODIFY QUERY"),
    (Alter, "MODIFY QUERY"),
    (Alter, "`daily` RESET SETTING max_parts_in_total"),
];
const OF_A_CONVERSION: [Moment; 10] = [
    BEFORE_THE_PAUSE[1],
    BEFORE_THE_PAUSE[2],
    (Alter, "`daily` MODIFY SETTING max_parts_in_total"),
    (Create, "MATERIALIZED VIEW"),
    (Exchange, "daily__view_"),
    (Update, "REBUILD_LIFTING"),
    (Exchange, "`daily_view`"),
    (Rename, "daily__drop_"),
    (Drop, ".inner_id."),
    (Drop, "daily__drop_"),
];

// proves: Y-22, Y-23
pub async fn seeds(s: &mut Stage, kind: u64) -> Result<()> {
    play_share(s, "VIEW_SEEDS", kind, play).await
}

async fn play(s: &mut Stage, random: &mut StdRng, story: &mut Vec<String>) -> Result<()> {
    let form = *[FILTERED, WITH_COHORT, WITH_USERS, BY_COHORT].choose(random).context("a form")?;
    let mut change = form.change_from(&PLAIN);
    if random.random_bool(0.45) {
        without_to(s, "").await?;
        let is_alone = random.random_bool(0.6);
        if is_alone {
            change = json!({});
        }
        (change["target"], change["toTable"]) = (json!("daily_view"), json!("daily"));
        story.push(if is_alone { "a table".to_owned() } else { format!("a table and a new {}", form.name) });
        step(s, random, ("table", change, &OF_A_CONVERSION), story).await?;
        return if is_alone { PLAIN } else { form }.is_live(s).await;
    }
    with_to(s).await?;
    story.push(format!("a new {}", form.name));
    step(s, random, ("change", change, &OF_A_CHANGE), story).await?;
    form.is_live(s).await?;
    if random.random_bool(0.7) {
        return Ok(());
    }
    let mut undo = PLAIN.change_from(&form);
    undo["backfill"] = json!({"undo": true});
    story.push("undo".to_owned());
    step(s, random, ("undo", undo, &OF_A_CHANGE), story).await?;
    PLAIN.is_live(s).await
}

/// Plays one rebuild to its success, with at most one kill.
async fn step(
    s: &mut Stage,
    random: &mut StdRng,
    (name, spec, moments): (&str, Value, &[Moment]),
    story: &mut Vec<String>,
) -> Result<()> {
    let server = Victim::Server { member: random.random_range(0..s.env.cluster.members.len()) };
    let victim = *[None, Some(Victim::Operator), Some(Victim::Operator), Some(server), Some(server)]
        .choose(random)
        .context("a victim")?;
    let moment @ (kind, text) = *moments.choose(random).context("a moment")?;
    let fault = if random.random_bool(0.5) { Fault::HoldRequest } else { Fault::HoldAnswer };
    let (name, kills_a_server) = (format!("{}-{name}", s.database), victim == Some(server));
    let who = if kills_a_server { "a server" } else { "the operator" };
    story.extend(victim.map(|_| format!("{who} is killed at {fault:?} of {kind:?} {text}")));

    let (errors, mut readers) = (Arc::new(Mutex::new(BTreeSet::new())), JoinSet::new());
    for member in &s.env.cluster.members {
        let (client, errors, query) = (
            member.client(),
            Arc::clone(&errors),
            format!("SELECT sum(hits) FROM {}.daily_view", s.database),
        );
        readers.spawn(async move {
            let mut pace = tokio::time::interval(Duration::from_millis(150));
            pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            loop {
                pace.tick().await;
                // A server that is down gives no code.
                if let Err(error @ Error::Sql { code: Some(_), .. }) = client.sql(&query).await {
                    errors.lock().unwrap().insert(error.to_string());
                }
            }
        });
    }
    let mut running = writers(s, "events", 500).await?;
    let held = victim.map(|_| s.env.rule(on(s, fault, kind, text))).transpose()?;
    let is_quiet = kills_a_server && BEFORE_THE_PAUSE.contains(&moment);
    apply(s, &name, spec.clone()).await?;
    if let Some((held, victim)) = held.zip(victim) {
        if is_quiet {
            held.reached(1, crate::rebuild::bed::LONG).await?;
            running.stop().await?;
            kill_while_held(s, &held, victim).await?;
            running = writers(s, "events", 500).await?;
        } else {
            kill_while_held(s, &held, victim).await?;
        }
    }
    if spec["toTable"].is_string() {
        running.expected_errors = WHILE_A_VIEW_GOES;
    }
    ends(s, &name, "Succeeded", "every replica").await?;
    running.all_get_in().await?;
    running.stop().await?.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await?;
    readers.shutdown().await;
    let errors = errors.lock().unwrap().clone();
    expect("the errors of the view's readers", &errors, &BTreeSet::new())
}
