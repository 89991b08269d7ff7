//! Q under `recovery: Automatic`: whatever interrupts the swap, it ends Succeeded with nobody's help, and no read fails.
//! Nothing here nudges the operator. Member 1 is replica 2.

use crate::case::{Case, case};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, Generations, TARGET, text};
use crate::recovery::verdicts::verdicts;
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::ddl::DdlEntry;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::interruption::Interruption::{self, *};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("repair_automatic_after_an_error", 2, |s| Box::pin(after_an_error(s))),
    case("repair_automatic_after_lost_and_repeated_statements", 2, |s| {
        Box::pin(after_each(s, &[AnswerLost, SentTwice, RunTwiceOn(1)]))
    })
    .by_default(),
    case("repair_automatic_after_a_held_replica", 2, |s| {
        Box::pin(after_each(s, &[Held(1), KilledBeforeAnswer]))
    }),
    case("repair_automatic_after_a_killed_operator", 2, |s| Box::pin(after_a_killed_operator(s))),
    case("repair_automatic_after_a_removed_entry", 2, |s| Box::pin(after_a_removed_entry(s))),
    case("repair_automatic_of_a_first_publication", 2, |s| Box::pin(first_publication(s))),
    case("repair_automatic_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s))),
    case("repair_automatic_in_a_replicated_database", 2, |s| Box::pin(replicated(s))),
];

/// Enough on a busy machine, and less than the 225 seconds that a lost statement is waited for without a repair.
const REPAIRED_WITHIN: Duration = Duration::from_secs(180);
/// Of the old and of the new table.
pub const ROWS: [u64; 2] = [3, 5];

pub async fn automatic(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| cluster["spec"]["recovery"] = "Automatic".into()).await
}

pub async fn tables(s: &Stage) -> Result<Generations> {
    s.tables(true, ROWS[1]).await?;
    s.generations().await
}

/// Every member has the new table as its target, and retains the old one. One EXCHANGE went to the whole cluster.
pub async fn succeeds(s: &Stage, generations: Generations) -> Result<Value> {
    let object = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", REPAIRED_WITHIN).await?;
    let retained = text(&object["status"]["retained"][0]["table"]).to_owned();
    let tables = BTreeMap::from([(TARGET.to_owned(), generations.new), (retained, generations.old)]);
    s.expect_tables(&vec![tables; s.env.cluster.members.len()]).await?;
    check_one_shot(&s.env.records())?;
    let for_all =
        s.requests(StatementKind::Exchange).into_iter().filter(|r| r.statement.text.contains(CANDIDATE));
    expect("EXCHANGE requests that name the candidate", &for_all.count(), &1)?;
    Ok(object)
}

/// The members that were sent an EXCHANGE of a repair.
pub fn swapped_again(s: &Stage) -> Vec<usize> {
    let requests = s.requests(StatementKind::Exchange).into_iter();
    let mut members: Vec<usize> =
        requests.filter(|r| !r.statement.text.contains(CANDIDATE)).map(|r| r.member).collect();
    members.sort_unstable();
    members
}

async fn after_each(s: &mut Stage, all: &[Interruption]) -> Result<()> {
    automatic(s).await?;
    for how in all {
        s.fresh_database().await?;
        after(s, *how).await?;
        let wrong: &[usize] = match how {
            SentTwice => &[0, 1],
            RunTwiceOn(member) => std::slice::from_ref(member),
            _ => &[],
        };
        expect(&format!("members swapped again after {how:?}"), &swapped_again(s).as_slice(), &wrong)?;
    }
    Ok(())
}

async fn after(s: &mut Stage, how: Interruption) -> Result<Value> {
    let generations = tables(s).await?;
    let (reader, rule) = (s.reader(), s.env.interrupt(how, &s.database)?);
    s.env.publish(&s.publication(ROWS[1])).await?;
    s.env.outlast(how, &rule).await?;
    if how.kills() {
        s.env.operator(0)?.kill9().await?;
        s.env.operator(0)?.restart().await?;
    }
    let object = succeeds(s, generations).await?;
    s.published(ROWS[1]).await?;
    reader.saw_only(&ROWS).await?;
    Ok(object)
}

async fn repairs_done(s: &mut Stage) -> Result<Option<u64>> {
    const SERIES: &str =
        r#"publication_repairs_total{direction="Finish",ordered_by="Operator",stage="done"} "#;
    let metrics = s.env.operator(0)?.metrics().await?;
    Ok(metrics.lines().find_map(|line| line.strip_prefix(SERIES)?.parse().ok()))
}

/// Status, events, metric and receipt all tell of the repair.
// proves: Q-1, Q-3, Q-4
async fn after_an_error(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    let (done, decided, story) = (repairs_done(s).await?, verdicts(s).await?, s.story().await?);
    let object = after(s, ErrorOn(1)).await?;
    expect("members swapped again", &swapped_again(s), &vec![1])?;
    let repair = json!({"direction": "Finish", "orderedBy": "Operator", "done": true});
    expect("status.repair", &object["status"]["repair"], &repair)?;
    let blocked = story.statuses().into_iter().find(|status| status["outcome"] == "Blocked");
    expect("a Blocked status on the way", &blocked, &None)?;
    expect("verdicts", &verdicts(s).await?, &decided)?;
    expect("the metric", &repairs_done(s).await?, &done.map(|done| done + 1))?;
    let events = s.shell(&format!("kubectl -n {SPACE} events --for cpub/{}", s.name())).await?;
    expect(&events, &(events.contains(" RepairStarted ") && events.contains(" Repaired ")), &true)?;
    let receipt = receipt(s, &s.name(), &[]).await?;
    let steps = receipt["extension"]["repair"]["steps"].as_array().into_iter().flatten();
    let actions: Vec<String> = steps.map(|step| text(&step["action"]).to_lowercase()).collect();
    expect("steps in the receipt", &actions.join(" ").as_str(), &"fence exchange")?;
    expect("flaws of the receipt", &verified(s, &receipt, true, 0).await?, &vec![])
}

/// The statement arrives when everything is over, and finds nothing to swap. The statement timeout is the default, so a
/// repair that waited for it would come too late for this case.
// proves: Q-2
async fn after_a_killed_operator(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    after(s, KilledBeforeArrival).await?;
    expect("members swapped again", &swapped_again(s), &vec![0, 1])?;
    let reader = s.reader();
    s.env.proxies.iter().for_each(publication_e2e::proxy::FaultProxy::clear_rules);
    eventually(SOON, "the late EXCHANGE has ended", || async {
        let entries = s.own_entries().await?;
        let ended = |entry: &DdlEntry| entry.kind() == "EXCHANGE" && entry.is_terminal_everywhere();
        Ok(Seen::when(entries.iter().any(ended), format!("{entries:?}")))
    })
    .await?;
    s.published(ROWS[1]).await?;
    reader.saw_only(&ROWS[1..]).await
}

/// The queue's cleaner takes the entry away before one replica has run it.
// proves: Q-2, Q-3
async fn after_a_removed_entry(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    let generations = tables(s).await?;
    let reader = s.reader();
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    s.status("PartialInProgress", |o| o["status"]["classification"] == "PartialInProgress").await?;
    let swaps = s.own_entries().await?.into_iter().filter(|entry| entry.kind() == "EXCHANGE");
    s.env.keeper().forget_in_queue(swaps.map(|entry| entry.name)).await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    succeeds(s, generations).await?;
    expect("members swapped again", &swapped_again(s), &vec![1])?;
    reader.saw_only(&ROWS).await
}

// proves: Q-3
async fn first_publication(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    s.tables(false, ROWS[1]).await?;
    s.env.fail_next(StatementKind::Rename, &[1])?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    let object = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", REPAIRED_WITHIN).await?;
    expect("repaired", &object["status"]["repair"]["done"], &json!(true))?;
    s.published(ROWS[1]).await
}

/// One replica of the first shard and both of the second fail the statement.
// proves: Q-3, P-3
async fn on_shards(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    let (generations, reader) = (s.generations().await?, s.reader());
    s.env.fail_next(StatementKind::Exchange, &[1, 2, 3])?;
    s.env.publish(&s.publication(7)).await?;
    succeeds(s, generations).await?;
    s.published_by_shard(&[3, 4]).await?;
    expect("members swapped again", &swapped_again(s), &vec![1, 2, 3])?;
    reader.saw_only(&[1, 2, 3, 4]).await
}

/// A second execution swaps every replica back. One statement repairs the whole database.
// proves: Q-4, P-6
async fn replicated(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    s.replicated_database().await?;
    s.sharded_tables(&ROWS[..1], &ROWS[1..]).await?;
    let (generations, reader) = (s.generations().await?, s.reader());
    s.env.rule(s.fault(Fault::SendTwice, StatementKind::Exchange))?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    succeeds(s, generations).await?;
    s.published(ROWS[1]).await?;
    expect("EXCHANGE requests of the repair", &swapped_again(s).len(), &1)?;
    reader.saw_only(&ROWS).await
}
