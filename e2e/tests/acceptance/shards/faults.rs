//! Faults on two shards of two replicas. Each ends with one EXCHANGE, and drops only what every member has replaced.
//!
//! The four faults that end well work in the stage's present database, of whichever engine.

use crate::case::{Case, case};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, Generations, TARGET, replica, text};
use crate::recovery::verdicts::{PRIVATE, applied, ends};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, Stage, expect};
use crate::swap::basics::swapped;
use publication_e2e::Result;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::proxy::{Fault, StatementKind};

pub const CASES: &[Case] = &[
    case("shards_answer_lost", TWO_BY_TWO, |s| Box::pin(answer_lost(s))),
    case("shards_replica_held", TWO_BY_TWO, |s| Box::pin(replica_held(s))),
    case("shards_server_killed", TWO_BY_TWO, |s| Box::pin(server_killed(s))),
    case("shards_operator_killed", TWO_BY_TWO, |s| Box::pin(operator_killed(s))),
    case("shards_partial_swap_and_verdict", TWO_BY_TWO, |s| Box::pin(partial_swap(s))),
];

const NEW_ROWS: [u64; 2] = [3, 4];
/// Shard 2, replica 2.
const LAST: usize = 3;

async fn tables(s: &Stage) -> Result<Generations> {
    s.sharded_tables(&[2, 1], &NEW_ROWS).await?;
    s.generations().await
}

async fn publish(s: &Stage) -> Result<()> {
    s.env.publish(&s.publication(NEW_ROWS.iter().sum())).await
}

async fn succeeds_with_one_exchange(s: &Stage, generations: Generations) -> Result<()> {
    s.nudged_until("Succeeded", SOON * 2, |o| o["status"]["outcome"] == "Succeeded").await?;
    s.published_by_shard(&NEW_ROWS).await?;
    swapped(s, generations).await?;
    s.queued_one_swap().await?;
    expect("EXCHANGE requests", &s.requests(StatementKind::Exchange).len(), &1)?;
    check_one_shot(&s.env.records())
}

/// The others have swapped, the last member is in this state, and nothing is cleaned up.
async fn waits_for_the_last(s: &Stage, state: &str) -> Result<()> {
    let is = |o: &serde_json::Value| {
        replica(o, LAST).0 == state && (0..LAST).all(|at| replica(o, at).0 == "Committed")
    };
    s.nudged_until(&format!("the last member is {state}"), SOON, is).await?;
    s.poke().await?;
    s.expect_entries(1, 0, 0).await
}

// proves: P-1, D-3
pub async fn answer_lost(s: &mut Stage) -> Result<()> {
    let generations = tables(s).await?;
    let rule = s.env.rule(s.fault(Fault::DropAnswer, StatementKind::Exchange))?;
    publish(s).await?;
    succeeds_with_one_exchange(s, generations).await?;
    expect("answers withheld", &rule.hits(), &1)
}

async fn replica_held(s: &mut Stage) -> Result<()> {
    replica_held_by(s, async |s| s.env.cluster.member(LAST)?.ddl_pause().await).await
}

/// `hold` keeps the last member from running the next statement, until `ddl_resume`.
// proves: P-1, F, G-1
pub async fn replica_held_by(s: &mut Stage, hold: impl AsyncFnOnce(&Stage) -> Result<()>) -> Result<()> {
    let generations = tables(s).await?;
    hold(s).await?;
    publish(s).await?;
    waits_for_the_last(s, "Pending").await?;
    expect("tables of the held replica", &s.tables_of(LAST).await?, &generations.before())?;
    s.env.cluster.member(LAST)?.ddl_resume().await?;
    succeeds_with_one_exchange(s, generations).await
}

async fn server_killed(s: &mut Stage) -> Result<()> {
    server_killed_while(s, async |s| s.env.cluster.member(LAST)?.ddl_pause().await).await
}

/// The last member dies before it has run the EXCHANGE; `hold` keeps it from that until then.
// proves: P-1, F-2, B-2
pub async fn server_killed_while(s: &mut Stage, hold: impl AsyncFnOnce(&Stage) -> Result<()>) -> Result<()> {
    let generations = tables(s).await?;
    hold(s).await?;
    publish(s).await?;
    waits_for_the_last(s, "Pending").await?;
    s.env.kill_member(LAST).await?;
    waits_for_the_last(s, "Unobserved").await?;
    s.env.restart_member(LAST).await?;
    succeeds_with_one_exchange(s, generations).await
}

/// Its successor has only the record to tell which table is whose.
// proves: P-3, C-7, D-3
pub async fn operator_killed(s: &mut Stage) -> Result<()> {
    let generations = tables(s).await?;
    let rule = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    publish(s).await?;
    rule.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    rule.release();
    s.env.operator(0)?.restart().await?;
    succeeds_with_one_exchange(s, generations).await
}

/// One shard swaps and the other does not. A person finishes it by the commands of the recovery page.
// proves: P-3, J-2
async fn partial_swap(s: &mut Stage) -> Result<()> {
    s.statement_timeout(1).await?;
    let generations = tables(s).await?;
    s.env.fail_next(StatementKind::Exchange, &[2, LAST])?;
    publish(s).await?;
    let object = s.blocked("PARTIAL_TERMINAL").await?;
    let said = text(&object["status"]["error"]["message"]);
    expect(said, &said.contains(&s.member_name(0)), &true)?;
    s.expect_tables(&[generations.after(), generations.after(), generations.before(), generations.before()])
        .await?;
    s.run_sql("private-name", 0).await?;
    let db = &s.database;
    for member in [2, LAST] {
        s.env.cluster.sql(member, &format!("EXCHANGE TABLES {db}.{TARGET} AND {db}.{PRIVATE}")).await?;
    }
    applied(s, "committed").await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    s.published_by_shard(&NEW_ROWS).await?;
    expect("the old table", &s.env.cluster.counts(db, PRIVATE).await?, &vec![2, 2, 1, 1])?;
    expect("the candidate's name", &s.tables_of(LAST).await?.contains_key(CANDIDATE), &false)?;
    expect("flaws of the receipt", &verified(s, &receipt(s, &s.name(), &[]).await?, true, 0).await?, &vec![])
}
