//! Publications that go well.

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, Generations, TARGET};
use crate::stage::{SOON, SPACE, Stage, expect};
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::evidence::{authority_mutations, check_one_shot, dispatches, queue_scans};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::condition;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Outcome, Record, StatementKind};
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

pub const CASES: &[Case] = &[
    case("existing_target", 2, |s| Box::pin(existing_target(s))).by_default().on_foreign_servers().dropping(),
    case("absent_target", 2, |s| Box::pin(absent_target(s))).by_default().on_foreign_servers(),
    case("empty_candidate", 2, |s| Box::pin(empty_candidate(s))).on_foreign_servers(),
    case("three_members", 3, |s| Box::pin(existing_target(s))).dropping(),
    case("events_are_told_once", 2, |s| Box::pin(events_are_told_once(s))).dropping(),
    case("queued_in_order", 2, |s| Box::pin(queued_in_order(s))).dropping(),
];

/// A member's tables without the old one, which must have a retired name unless the case drops it.
pub async fn beside_the_old_table(s: &Stage, member: usize, old: Uuid) -> Result<BTreeMap<String, Uuid>> {
    let tables = s.tables_of(member).await?.into_iter();
    let (retired, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
        tables.partition(|(name, _)| name.starts_with("orders__retired_"));
    let kept = if s.env.drops_old_tables { vec![] } else { vec![old] };
    expect(&format!("retired tables of member {member}"), &Vec::from_iter(retired.into_values()), &kept)?;
    Ok(others)
}

/// Every member has the new generation as its target, and no other table than the retained one.
pub async fn swapped(s: &Stage, generations: Generations) -> Result<()> {
    let live = BTreeMap::from([(TARGET.to_owned(), generations.new)]);
    for member in 0..s.env.cluster.members.len() {
        let tables = beside_the_old_table(s, member, generations.old).await?;
        expect(&format!("tables of member {member}"), &tables, &live)?;
    }
    Ok(())
}

/// The tables are swapped, and the record says so.
pub async fn completed(s: &Stage, generations: Generations) -> Result<()> {
    swapped(s, generations).await?;
    recorded(s, generations.new, 2 + u64::from(s.env.drops_old_tables)).await
}

/// The record has completed, with one version for each write of it (a late answer costs a write more).
async fn recorded(s: &Stage, desired: Uuid, epoch: u64) -> Result<()> {
    let slot = s.slot().await?;
    let (phase, bound) = (slot.phase.as_str(), slot.desired().to_string());
    expect("phase and epoch in Keeper", &(phase, slot.dispatch_epoch), &("COMPLETED", epoch))?;
    let writes = s.requests(StatementKind::Insert).len() + s.requests(StatementKind::Update).len();
    expect("_version in Keeper, from 0", &usize::try_from(slot.version + 1).unwrap_or_default(), &writes)?;
    expect(&format!("desired in Keeper: {bound}"), &bound.contains(&desired.to_string()), &true)
}

// proves: F, G-3, G-5, C-4, S01
async fn existing_target(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    s.env.clear_faults().await?;
    let before = s.env.operator(0)?.metrics().await?;
    let publication = s.publication(5);
    s.env.publish(&publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    told_in_metrics(s, &before).await?;
    told_in_log(s, &publication.name).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)?;
    expect("RENAME entries in Keeper", &s.entries("RENAME").await?, &1)?;
    expect("DROP entries in Keeper", &s.entries("DROP").await?, &1)?;
    s.executed_one_swap().await?;
    completed(s, generations).await?;
    let records = s.env.records();
    check_one_shot(&records)?;
    expect("distributed statements", &dispatches(&records, None).len(), &3)?;
    within_budget(s, &records)
}

/// 5 writes of the authority, a scan before the swap (N-7) and one for each statement.
/// N-8 may add a listing of the queue, or a probe. Late answers, of a busy member say, cost more.
fn within_budget(s: &Stage, records: &[Record]) -> Result<()> {
    let late = few_writes(s, records)?;
    expect(
        "queue scans, unless an answer was late",
        &(late || (4..=6).contains(&queue_scans(records).len())),
        &true,
    )
}

/// Whether a statement for all members had no answer in time, as on a busy machine: then there is more to say and to store.
pub fn was_late(records: &[Record]) -> bool {
    let in_time = |r: &&Record| matches!(r.outcome, Outcome::Answered { status: 200, .. });
    !dispatches(records, None).iter().all(in_time)
}

/// The writes alone, of which one is for the DROP; whether an answer was late.
pub fn few_writes(s: &Stage, records: &[Record]) -> Result<bool> {
    let late = was_late(records);
    let writes = authority_mutations(records).len();
    let least = 4 + usize::from(s.env.drops_old_tables);
    let kept = if late { (least..=least + 4).contains(&writes) } else { writes == least };
    expect(&format!("{writes} writes, late answers: {late}"), &kept, &true)?;
    Ok(late)
}

/// What one publication over an existing target adds to the metrics of a process that was asked before.
async fn told_in_metrics(s: &mut Stage, before: &str) -> Result<()> {
    let sum = |text: &str, series: &str| -> u64 {
        let of = text.lines().filter(|line| line.starts_with(series));
        of.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
    };
    let records = s.env.records();
    let (writes, scans) = (authority_mutations(&records).len() as u64, queue_scans(&records).len() as u64);
    let operator = &*s.env.operator(0)?;
    let done = "publication_objects{phase=\"Completed\",outcome=\"Succeeded\",";
    // The cache that it counts in follows the API server.
    let after = eventually(SOON, "one more object that succeeded", || async {
        let text = operator.metrics().await?;
        let more = sum(&text, done) == sum(before, done) + 1;
        Ok(if more { Seen::Done(text) } else { Seen::not_yet(sum(&text, done)) })
    })
    .await?;
    let answered =
        |kind: &str| format!("publication_dispatches_total{{kind=\"{kind}\",answer=\"answered\"}}");
    let added = [
        (answered("publish"), 1),
        (answered("retire"), 1),
        (answered("drop"), 1),
        ("publication_dispatches_total".to_owned(), 3),
        ("publication_cas_total{outcome=\"verified\"}".to_owned(), writes),
        ("publication_cas_total".to_owned(), writes),
        ("publication_queue_scans_total".to_owned(), scans),
        ("publication_phases_total{phase=\"Completed\"}".to_owned(), 1),
        ("publication_phase_duration_seconds_count{phase=\"Prepared\"}".to_owned(), 1),
        ("publication_one_shot_violations_total".to_owned(), 0),
    ];
    for (series, more) in added {
        expect(&series, &(sum(&after, &series) - sum(before, &series)), &more)?;
    }
    expect("leaders", &sum(&after, "publication_operator_leader"), &1)
}

/// Each line about the operation has its id: those of its three statements, and of its end.
async fn told_in_log(s: &mut Stage, name: &str) -> Result<()> {
    let object = s.env.control_plane.object(Kind::Publication, SPACE, name).await?.context("the object")?;
    let id = object["status"]["operationId"].as_str().unwrap_or_default();
    let of = format!("operation=\"{id:.12}\"");
    let log = std::fs::read_to_string(s.env.operator(0)?.log_path()).unwrap_or_default();
    let lines = |what: &str| log.lines().filter(|line| line.contains(&of) && line.contains(what)).count();
    expect("lines before a statement", &lines("sending a statement kind="), &3)?;
    expect("lines of the phase COMPLETED", &lines("phase=\"Completed\""), &1)?;
    expect("lines of the end", &lines(": the publication succeeded"), &1)?;
    let repeats = log.lines().find(|line| line.contains(&of) && line.contains("object.ref"));
    expect("a line that names its object twice", &repeats, &None)?;
    let password = log.lines().find(|line| line.contains(s.env.cluster.publisher_password()));
    expect("a line with the password", &password, &None)?;
    // The log also has earlier cases, whose warnings may name a statement as their remedy.
    let mut own = log.lines().filter(|line| line.contains(&of) || line.contains(&s.database));
    let never = ["ON CLUSTER `", "INSERT INTO `", "ALTER TABLE `"];
    let leaked = own.find(|line| never.iter().any(|text| line.contains(text)));
    expect("a line that quotes", &leaked, &None)
}

/// Reason, note and how often it was repeated of every event of an object, by reason.
async fn events(s: &Stage, name: &str) -> Result<Vec<(String, String, Option<i32>)>> {
    let api: Api<Event> = Api::namespaced(s.env.control_plane.client(), SPACE);
    let all = api.list(&ListParams::default()).await.context("events")?;
    let of = |e: &Event| e.regarding.as_ref().is_some_and(|object| object.name.as_deref() == Some(name));
    let told = |e: Event| {
        (e.reason.unwrap_or_default(), e.note.unwrap_or_default(), e.series.map(|series| series.count))
    };
    let mut found: Vec<_> = all.items.into_iter().filter(of).map(told).collect();
    found.sort();
    Ok(found)
}

/// A busy member did not answer one look: what came before is news again.
fn is_interrupted(events: &[(String, String, Option<i32>)]) -> bool {
    events.iter().any(|(reason, ..)| reason == "EndpointUnavailable")
}

/// Whether that has happened to this object.
pub async fn was_interrupted(s: &Stage, name: &str) -> Result<bool> {
    Ok(is_interrupted(&events(s, name).await?))
}

/// The events of an object once they name this reason: each reason once, and none repeated.
async fn events_with(s: &Stage, name: &str, reason: &str) -> Result<Vec<(String, String, Option<i32>)>> {
    let found = eventually(SOON, &format!("{name}: an event {reason}"), || async {
        let found = events(s, name).await?;
        let there = found.iter().any(|(of, ..)| of == reason);
        Ok(if there { Seen::Done(found) } else { Seen::not_yet(format!("{found:?}")) })
    })
    .await?;
    let reasons: BTreeSet<_> = found.iter().map(|(reason, ..)| reason).collect();
    let repeated = found.iter().any(|(.., repeated)| repeated.is_some());
    let once = reasons.len() == found.len() && (!repeated || is_interrupted(&found));
    expect(&format!("each reason once: {found:?}"), &once, &true)?;
    Ok(found)
}

/// Phases, errors and the end are told when they are new, and not again by a look that finds the same.
// proves: F-2, H-2
async fn events_are_told_once(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let done = s.publication(5).name;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &done, "Succeeded", SOON).await?;
    let of_done = events_with(s, &done, "Succeeded").await?;
    for phase in ["Prepared", "Dispatching", "RetireDispatching", "DropDispatching", "Completed"] {
        expect(&format!("{phase} in {of_done:?}"), &of_done.iter().any(|(of, ..)| of == phase), &true)?;
    }
    s.nudge().await?;
    // One that waits is looked at again and again.
    s.fresh_database().await?;
    s.tables(true, 6).await?;
    s.env.publish(&s.publication(5)).await?;
    let of_waiting = events_with(s, &s.name(), "RowCountMismatch").await?;
    for _ in 0..3 {
        s.poke().await?;
    }
    let of_waiting_now = events(s, &s.name()).await?;
    if !is_interrupted(&of_waiting_now) {
        expect("events of the one that waits", &of_waiting_now, &of_waiting)?;
    }
    expect("events of the finished one", &events(s, &done).await?, &of_done)?;
    // What comes back after something else was told is counted with its first time.
    s.env.cluster.lag(0, &s.database, CANDIDATE).await?;
    s.poke().await?;
    events_with(s, &s.name(), "CandidateNotConverged").await?;
    s.env.cluster.catch_up(0, &s.database, CANDIDATE).await?;
    s.poke().await?;
    eventually(SOON, "the first one, again", || async {
        let found = events(s, &s.name()).await?;
        let times = |repeated: i32| repeated == 2 || repeated > 2 && is_interrupted(&found);
        let again = |(of, _, repeated): &&(String, String, Option<i32>)| {
            of == "RowCountMismatch" && repeated.is_some_and(times)
        };
        Ok(Seen::when(found.iter().filter(again).count() == 1, format!("{found:?}")))
    })
    .await
}

/// Two more come while the first one is under way: they go in the order in which they were created, and none is skipped.
// proves: H-2
async fn queued_in_order(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let next = [(2, 6), (3, 7)].map(|(number, rows)| (format!("{TARGET}__pub_{number}"), rows));
    for (candidate, rows) in &next {
        s.env.cluster.table_with_rows(&s.database, candidate, *rows, 100).await?;
    }
    s.env.cluster.member(1)?.ddl_pause().await?;
    let first = s.publication(5);
    s.env.publish(&first).await?;
    let has = |kind: &'static str, reason: &'static str| {
        move |o: &serde_json::Value| (condition(o, kind)?["reason"] == reason).then_some(())
    };
    let sent = has("Dispatched", "Dispatched");
    s.env.wait_for(Kind::Publication, SPACE, &first.name, SOON, "Dispatched", sent).await?;
    let mut names = vec![first.name];
    for (candidate, rows) in next {
        let mut next = s.publication(rows).candidate(&candidate).overlapping();
        next.name = format!("{}-{rows}", next.name);
        s.env.publish(&next).await?;
        let waits = has("SlotAcquired", "Waiting");
        s.env.wait_for(Kind::Publication, SPACE, &next.name, SOON, "waits for the slot", waits).await?;
        names.push(next.name);
    }
    s.env.cluster.member(1)?.ddl_resume().await?;
    for name in &names {
        s.env.wait_outcome(SPACE, name, "Succeeded", SOON).await?;
    }
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![7, 7])?;
    s.expect_entries(3, 3, 3).await
}

// proves: F, G-5, S01
async fn absent_target(s: &mut Stage) -> Result<()> {
    s.tables(false, 5).await?;
    let new = s.tables_of(0).await?.get(CANDIDATE).copied().context("the candidate")?;
    let publication = s.publication(5);
    s.env.publish(&publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &0)?;
    expect("RENAME entries in Keeper", &s.entries("RENAME").await?, &1)?;
    expect("DROP entries in Keeper", &s.entries("DROP").await?, &0)?;
    s.expect_executed(0, 1, 0).await?;
    let live = BTreeMap::from([(TARGET.to_owned(), new)]);
    s.expect_tables(&[live.clone(), live]).await?;
    recorded(s, new, 1).await
}

async fn empty_candidate(s: &mut Stage) -> Result<()> {
    s.tables(true, 0).await?;
    let publication = s.publication(0);
    s.env.publish(&publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    s.published(0).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)
}
