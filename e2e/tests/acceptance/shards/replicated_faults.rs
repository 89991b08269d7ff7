//! P-6: faults while a statement is in the log of a `Replicated` database. Each is judged from the log and the tables.

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, Generations, TARGET, replica, text};
use crate::recovery::verdicts::{ends, inspected, settled, spec, target_is};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::PLATFORM;
use publication_e2e::proxy::{Fault, Hook, StatementKind};

pub const CASES: &[Case] = &[
    case("replicated_answers_lost", TWO_BY_TWO, |s| Box::pin(answers_lost(s))).by_default().dropping(),
    case("replicated_replica_held_and_operator_killed", TWO_BY_TWO, |s| {
        Box::pin(held_and_operator_killed(s))
    })
    .dropping(),
    case("replicated_server_killed", TWO_BY_TWO, |s| Box::pin(server_killed(s))).dropping(),
    case("replicated_log_trimmed", TWO_BY_TWO, |s| Box::pin(log_trimmed(s))).dropping(),
    case("replicated_entry_not_committed", TWO_BY_TWO, |s| Box::pin(not_committed(s))),
    case("replicated_initiator_lags", TWO_BY_TWO, |s| Box::pin(initiator_lags(s))).dropping(),
];

/// The second replica of the second shard.
const LAST: usize = 3;

async fn tables(s: &mut Stage, settings: &str) -> Result<Generations> {
    s.replicated_database_with(settings).await?;
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    s.generations().await
}

/// One statement of each kind was sent and logged, and only the old table is gone.
async fn succeeds(s: &Stage, generations: &Generations) -> Result<()> {
    s.nudged_until("Succeeded", SOON, |o| o["status"]["outcome"] == "Succeeded").await?;
    s.published_by_shard(&[3, 4]).await?;
    target_is(s, generations.new).await?;
    let entries = s.own_entries().await?;
    let drop = entries.iter().find(|entry| entry.kind() == "DROP").context("a DROP")?;
    expect(&drop.query, &drop.query.starts_with("DROP TABLE IF EXISTS orders__retired_"), &true)?;
    check_one_shot(&s.env.records())
}

/// Publishes while the last member applies nothing, until all others have swapped. The initiator answers with error 159.
async fn last_is_held(s: &mut Stage) -> Result<Generations> {
    let generations = tables(s, "").await?;
    s.env.cluster.pause_database(&s.database, LAST).await?;
    s.env.publish(&s.publication(7)).await?;
    s.status("only the last member is pending", |o| {
        let swapped = (0..LAST).all(|member| replica(o, member) == ("Committed", "TerminalSuccess"));
        swapped && replica(o, LAST) == ("Pending", "InProgress") && o["status"]["phase"] == "InProgress"
    })
    .await?;
    s.expect_entries(1, 0, 0).await?;
    Ok(generations)
}

async fn last_is_killed(s: &mut Stage) -> Result<Generations> {
    let generations = last_is_held(s).await?;
    s.env.kill_member(LAST).await?;
    let object = s.nudged_until("Unobserved", SOON, |o| replica(o, LAST).0 == "Unobserved").await?;
    expect("classification", &text(&object["status"]["classification"]), &"PartialInProgress")?;
    s.expect_entries(1, 0, 0).await?;
    Ok(generations)
}

// proves: P-6, D-3
async fn answers_lost(s: &mut Stage) -> Result<()> {
    let generations = tables(s, "").await?;
    let kinds = [StatementKind::Exchange, StatementKind::Rename, StatementKind::Drop];
    let rules = kinds.map(|kind| s.env.rule(s.fault(Fault::DropAnswer, kind)));
    s.env.publish(&s.publication(7)).await?;
    succeeds(s, &generations).await?;
    for rule in rules {
        expect("answers lost", &rule?.hits(), &1)?;
    }
    s.queued_one_swap().await
}

// proves: P-6, K13
async fn held_and_operator_killed(s: &mut Stage) -> Result<()> {
    let generations = last_is_held(s).await?;
    let held = s.member_name(LAST);
    let names_it = |o: &serde_json::Value| {
        o["status"]["cause"] == "OlderEntry" && o["status"]["conditions"].to_string().contains(&held)
    };
    s.nudged_until("the held replica is named", SOON, names_it).await?;
    s.env.operator(0)?.kill9().await?;
    expect("the held replica's target", &s.tables_of(LAST).await?.get(TARGET), &Some(&generations.old))?;
    s.env.cluster.member(LAST)?.ddl_resume().await?;
    s.one_operator().await?;
    succeeds(s, &generations).await?;
    s.queued_one_swap().await
}

// proves: P-6, F
async fn server_killed(s: &mut Stage) -> Result<()> {
    let generations = last_is_killed(s).await?;
    s.env.restart_member(LAST).await?;
    succeeds(s, &generations).await?;
    s.queued_one_swap().await
}

/// The replica comes back after the log has lost the EXCHANGE, and gets its tables by recovery.
// proves: P-6
async fn log_trimmed(s: &mut Stage) -> Result<()> {
    let generations = last_is_killed(s).await?;
    let entries = s.own_entries().await?;
    let exchange = entries.iter().find(|entry| entry.kind() == "EXCHANGE").context("an EXCHANGE")?;
    for later in 0..3 {
        let create = format!("CREATE VIEW {}.later_{later} AS SELECT 1", s.database);
        s.env.cluster.member(0)?.sql_with(&create, &[("distributed_ddl_task_timeout", "0")]).await?;
    }
    s.env.keeper().trim_database_log(&s.database, &exchange.name).await?;
    s.env.restart_member(LAST).await?;
    succeeds(s, &generations).await?;
    expect("EXCHANGE requests", &s.requests(StatementKind::Exchange).len(), &1)
}

/// The candidate is away while the initiator runs the EXCHANGE.
// proves: P-6, J-1, J-2
async fn not_committed(s: &mut Stage) -> Result<()> {
    let generations = tables(s, "").await?;
    let (member, database) = (s.env.cluster.member(0)?.client(), s.database.clone());
    let away =
        Hook::new(move |_| {
            let (member, db) = (member.clone(), database.clone());
            async move {
                member.sql(&format!("RENAME TABLE {db}.{CANDIDATE} TO {db}.away")).await?;
                Ok(async move {
                    member.sql(&format!("RENAME TABLE {db}.away TO {db}.{CANDIDATE}")).await.map(|_| ())
                })
            }
        });
    s.env.rule(s.fault(Fault::Around(away), StatementKind::Exchange))?;
    s.env.publish(&s.publication(7)).await?;
    let object = s.blocked("FAILED_UNCHANGED").await?;
    expect("the last replica", &replica(&object, LAST), &("Pending", "TerminalFailure"))?;
    s.expect_tables(&vec![generations.before(); LAST + 1]).await?;
    let evidence = inspected(s).await?["slot"]["evidenceDigest"].clone();
    expect("evidence", &evidence, &object["status"]["evidenceDigest"])?;
    let verdict = spec(s, &object, "NotApplied", text(&evidence));
    let verdict = s.env.control_plane.create(Kind::Verdict, PLATFORM, verdict).await?;
    let (kind, _, message) = settled(s, text(&verdict["metadata"]["name"])).await?;
    expect(&message, &kind.as_str(), &"Applied")?;
    ends(s, "Failed", "ABANDONED").await?;
    target_is(s, generations.old).await?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &1)
}

/// A replica that is far behind the log refuses to add to it.
// proves: P-6, N-6
async fn initiator_lags(s: &mut Stage) -> Result<()> {
    let generations = tables(s, "SETTINGS max_replication_lag_to_enqueue = 1").await?;
    s.env.cluster.pause_database(&s.database, 0).await?;
    s.env.publish(&s.publication(7)).await?;
    s.status("error 529", |o| text(&o["status"]["error"]["message"]).contains("529 (NOT_A_LEADER)")).await?;
    s.expect_entries(0, 0, 0).await?;
    s.env.cluster.member(0)?.ddl_resume().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    succeeds(s, &generations).await?;
    s.queued_one_swap().await
}
