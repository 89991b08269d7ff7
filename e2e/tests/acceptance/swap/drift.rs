//! What PREPARED bound is no longer there when the statement is about to be sent (D-1).

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, Generations, Story, TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use crate::swap::basics::beside_the_old_table;
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Door, Fault, StatementKind};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use uuid::Uuid;

pub const CASES: &[Case] = &[
    case("candidate_replaced_after_prepared", 2, |s| Box::pin(replaced_after_prepared(s, CANDIDATE)))
        .by_default()
        .on_foreign_servers(),
    case("target_replaced_after_prepared", 2, |s| Box::pin(replaced_after_prepared(s, TARGET)))
        .on_foreign_servers(),
    case("candidate_emptied_after_prepared", 2, |s| Box::pin(candidate_emptied_after_prepared(s)))
        .on_foreign_servers(),
    case("target_appears_after_prepared", 2, |s| Box::pin(target_appears_after_prepared(s)))
        .on_foreign_servers(),
    case("candidate_replaced_on_one_member", 2, |s| Box::pin(candidate_replaced_on_one_member(s))),
    case("exchanged_by_hand_while_it_waited", 2, |s| Box::pin(exchanged_by_hand(s))),
    case("exchanged_by_hand_without_a_member", 2, |s| Box::pin(exchanged_without_a_member(s))),
    case("another_server_after_prepared", 2, |s| Box::pin(another_server(s))),
];

const OTHER: &str = "other";

/// Nothing went on, so somebody exchanged the tables. The object that goes on later must not exchange them back.
// proves: D-1, G-3
async fn exchanged_by_hand(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    s.platform(|cluster| cluster["spec"]["suspend"] = true.into()).await?;
    let mut object = s.publication(5).manifest();
    object["spec"]["rows"] = json!({"min": 1});
    s.env.apply(&object).await?;
    let seen = |o: &Value| o["status"]["predecessor"]["uuid"] == generations.old.to_string();
    s.status("it knows the target", seen).await?;
    for member in 0..s.env.cluster.members.len() {
        s.swap_on(member).await?;
    }
    s.platform(|cluster| cluster["spec"]["suspend"] = false.into()).await?;
    stays_exchanged(s, generations).await
}

/// The same where a member was away from the beginning, so that nothing could be admitted yet.
// proves: D-1, G-3
async fn exchanged_without_a_member(s: &mut Stage) -> Result<()> {
    // In this order, X-5 and X-6 have nothing against the exchanged tables.
    s.tables(false, 5).await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let generations = s.generations().await?;
    s.env.proxies[1].door(Door::Closed).await?;
    let mut object = s.publication(5).manifest();
    object["spec"]["rows"] = json!({"min": 1});
    s.env.apply(&object).await?;
    let seen = |o: &Value| o["status"]["desired"]["uuid"] == generations.new.to_string();
    s.status("it knows the candidate", seen).await?;
    for member in 0..s.env.cluster.members.len() {
        s.swap_on(member).await?;
    }
    s.env.proxies[1].door(Door::Open).await?;
    s.nudge().await?;
    stays_exchanged(s, generations).await
}

async fn stays_exchanged(s: &Stage, generations: Generations) -> Result<()> {
    let object = s.blocked("IDENTITY_DRIFT").await?;
    let message = text(&object["status"]["error"]["message"]);
    expect(message, &message.contains("somebody exchanged them"), &true)?;
    s.expect_entries(0, 0, 0).await?;
    s.expect_tables(&[generations.after(), generations.after()]).await
}

/// Host, port and tables are the same, and the server is another: not the membership that PREPARED bound.
// proves: D-1, A-5, B-2, S11
async fn another_server(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    let was = s.env.cluster.member(1)?.spec.server_uuid;
    let story = s.story().await?;
    let prepared = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert))?;
    s.env.publish(&s.publication(5)).await?;
    prepared.reached(1, SOON).await?;
    s.second_server_becomes(Uuid::new_v4()).await?;
    prepared.release();
    let played = nothing_dispatched(s, &story).await;
    s.second_server_becomes(was).await?;
    played?;
    s.expect_tables(&[generations.before(), generations.before()]).await?;
    s.platform(|cluster| cluster["spec"]["statementTimeoutSeconds"] = 179.into()).await?;
    s.env.wait_cluster_ready(SOON).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    check_one_shot(&s.env.records())
}

async fn nothing_dispatched(s: &Stage, story: &Story) -> Result<()> {
    let message = |status: &serde_json::Value| text(&status["error"]["message"]).to_owned();
    let messages = eventually(SOON, "that the control table is bound to the server that is gone", || async {
        let all = String::from_iter(story.statuses().iter().map(message));
        Ok(if all.contains("the control table is bound to other servers") {
            Seen::Done(all)
        } else {
            Seen::not_yet(all)
        })
    })
    .await?;
    s.blocked("INCOMPLETE_INVENTORY").await?;
    // A reconcile that remembers the earlier server stops at B-2, before the last check can release the record.
    let first = match s.slot().await?.phase.as_str() {
        "RELEASED" => "members: the set of replicas changed after the publication was admitted (D-1)",
        _ => "the endpoint reaches a different server than before",
    };
    expect(&messages, &messages.contains(first), &true)?;
    expect("dispatching CAS requests", &s.cas_requests("DISPATCHING").len(), &0)?;
    expect("epoch in Keeper", &s.slot().await?.dispatch_epoch, &0)?;
    s.expect_entries(0, 0, 0).await
}

/// Publishes, and changes the world while PREPARED is in Keeper and D-1 has not yet begun; then waits until the
/// release is in Keeper, with nothing dispatched, before the operator may go on.
async fn released_when<F>(s: &mut Stage, target: bool, rows: u64, change: F) -> Result<(Story, Generations)>
where
    F: AsyncFnOnce(&Stage, Generations) -> Result<()>,
{
    s.tables(target, rows).await?;
    let tables = s.tables_of(0).await?;
    let new = tables.get(CANDIDATE).copied().context("candidate")?;
    let before = Generations { old: tables.get(TARGET).copied().unwrap_or_default(), new };
    let story = s.story().await?;
    let prepared = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert))?;
    let released = s.env.rule(s.fault_of_cas(Fault::HoldAnswer, "RELEASED"))?;
    s.env.publish(&s.publication(rows)).await?;
    prepared.reached(1, SOON).await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"PREPARED")?;
    change(s, before).await?;
    prepared.release();
    released.reached(1, SOON).await?;
    let slot = s.slot().await?;
    expect("phase in Keeper", &slot.phase.as_str(), &"RELEASED")?;
    expect("epoch in Keeper", &slot.dispatch_epoch, &0)?;
    expect("dispatching CAS requests", &s.cas_requests("DISPATCHING").len(), &0)?;
    s.expect_entries(0, 0, 0).await?;
    released.release();
    Ok((story, before))
}

/// Another table of the same shape. One that will be the target must be older than the candidate.
async fn create_other(s: &Stage, rows: u64) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, OTHER, rows, 500).await
}

/// Gives the other table this name, on every member, without the queue.
async fn replace(s: &Stage, name: &str) -> Result<()> {
    for member in 0..s.env.cluster.members.len() {
        replace_on(s, member, name).await?;
    }
    Ok(())
}

async fn replace_on(s: &Stage, member: usize, name: &str) -> Result<()> {
    let db = &s.database;
    let swap = format!("EXCHANGE TABLES {db}.{name} AND {db}.{OTHER}");
    s.env.cluster.sql(member, &swap).await.map(|_| ())
}

/// Equal in all but identity: released; then admission begins anew, with what is there now, under a new fence.
// proves: D-1, C-10, H-3, S11
async fn replaced_after_prepared(s: &mut Stage, name: &'static str) -> Result<()> {
    if name == TARGET {
        create_other(s, 3).await?;
    }
    let other_target = s.tables_of(0).await?.get(OTHER).copied();
    let change = async |s: &Stage, _| {
        if name == CANDIDATE {
            create_other(s, 5).await?;
        }
        replace(s, name).await
    };
    let (story, before) = released_when(s, true, 5, change).await?;
    let released = s.slot().await?;
    let told = story.told("IDENTITY_DRIFT").await?;
    let role = if name == CANDIDATE { "candidate:" } else { "target:" };
    let message = text(&told["error"]["message"]);
    expect(message, &message.starts_with(role), &true)?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    let slot = s.slot().await?;
    expect("the same operation", &slot.operation_id, &released.operation_id)?;
    expect("a new fence", &(slot.fence_token != released.fence_token), &true)?;
    s.queued_one_swap().await?;
    // The table that PREPARED had bound was neither published nor dropped.
    let tables = beside_the_old_table(s, 0, other_target.unwrap_or(before.old)).await?;
    let kept = if name == CANDIDATE { before.new } else { before.old };
    expect("the table that was there first", &tables.get(OTHER), &Some(&kept))?;
    let live = tables.get(TARGET).copied().context("target")?;
    expect("published", &(live == before.new), &(name == TARGET))?;
    expect("names left", &tables.len(), &2)?;
    check_one_shot(&s.env.records())
}

/// Another candidate with other rows: released, and not admitted again.
// proves: D-1, C-10, B-8
async fn candidate_emptied_after_prepared(s: &mut Stage) -> Result<()> {
    let change = async |s: &Stage, _| {
        create_other(s, 0).await?;
        replace(s, CANDIDATE).await
    };
    let (story, before) = released_when(s, true, 5, change).await?;
    let told = story.told("ROW_COUNT_MISMATCH").await?;
    let message = text(&told["error"]["message"]);
    expect(message, &message.contains("replica 1"), &true)?;
    s.stays_as_it_is().await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"RELEASED")?;
    s.expect_entries(0, 0, 0).await?;
    expect("target", &s.tables_of(1).await?.get(TARGET), &Some(&before.old))
}

/// Bound as absent, then somebody gives a table that name: a RENAME would fail, an EXCHANGE was not bound.
// proves: D-1, C-10
async fn target_appears_after_prepared(s: &mut Stage) -> Result<()> {
    create_other(s, 3).await?;
    let rename = format!("RENAME TABLE {0}.{OTHER} TO {0}.{TARGET}", s.database);
    let appear = async |s: &Stage, _| s.env.cluster.sql_everywhere(&rename).await;
    let (story, before) = released_when(s, false, 5, appear).await?;
    story.told("IDENTITY_DRIFT").await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    expect("target", &s.tables_of(1).await?.get(TARGET), &Some(&before.new))
}

/// On one member alone: nothing to publish until the members agree again.
// proves: D-1, C-10, B-7
async fn candidate_replaced_on_one_member(s: &mut Stage) -> Result<()> {
    let change = async |s: &Stage, _| {
        create_other(s, 5).await?;
        replace_on(s, 1, CANDIDATE).await
    };
    let (story, before) = released_when(s, true, 5, change).await?;
    let told = story.told("CANDIDATE_INVALID").await?;
    let message = text(&told["error"]["message"]);
    expect(message, &message.starts_with("candidate:"), &true)?;
    s.stays_as_it_is().await?;
    s.expect_entries(0, 0, 0).await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"RELEASED")?;
    replace_on(s, 1, CANDIDATE).await?;
    s.nudge().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.queued_one_swap().await?;
    let mut tables = beside_the_old_table(s, 1, before.old).await?;
    tables.remove(OTHER);
    expect("tables of member 1", &tables, &BTreeMap::from([(TARGET.to_owned(), before.new)]))
}
