//! Q under `recovery: Manual`: the `repair` command as docs/operations/recovery.md gives it. Member 1 is replica 2.

use crate::case::{Case, case};
use crate::commands::cli::{run, text as shown};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, Generations, TARGET, text, truth};
use crate::recovery::repair_automatic::{ROWS, automatic, succeeds, swapped_again, tables};
use crate::recovery::verdicts::{inspected, settled, slot_is, spec, verdicts};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Door, Fault, StatementKind};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub const CASES: &[Case] = &[
    case("repair_command_refuses_and_finishes", 2, |s| Box::pin(refuses_and_finishes(s))),
    case("repair_command_reverts", 2, |s| Box::pin(reverts(s))),
    case("repair_command_reverts_a_first_publication", 2, |s| Box::pin(reverts_the_first(s))),
    case("repair_command_after_a_failure_everywhere", 2, |s| Box::pin(failed_everywhere(s))),
    case("repair_command_without_the_object", 2, |s| Box::pin(without_the_object(s))),
    case("repair_command_overrides_a_changed_table", 2, |s| Box::pin(changed_table(s))),
    case("repair_command_after_a_blocked_repair", 2, |s| Box::pin(blocked_repair(s))),
    case("repair_command_blocked_without_the_object", 2, |s| Box::pin(blocked_without_the_object(s))),
    case("repair_command_after_a_replica_went_back", 2, |s| Box::pin(went_back(s))),
    case("repair_command_after_a_lost_statement", 2, |s| Box::pin(lost_statement(s))),
    case("repair_automatic_without_the_object", 2, |s| Box::pin(automatic_without_the_object(s))),
];

/// Replica 1 serves the new table and replica 2 the old one.
async fn partial(s: &Stage) -> Result<(Generations, Value)> {
    let generations = tables(s).await?;
    s.env.fail_next(StatementKind::Exchange, &[1])?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    Ok((generations, s.blocked("PARTIAL_TERMINAL").await?))
}

/// Runs `repair NAME -o json`, and expects this exit code and result.
async fn repair(s: &Stage, more: &[&str], (code, result): (i32, &str)) -> Result<Value> {
    let name = s.name();
    let args = [&["repair", name.as_str(), "-n", SPACE, "-o", "json", "--timeout", "3m"], more].concat();
    let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    let answer: Value = serde_json::from_slice(&output.stdout).context(shown(&output))?;
    expect(&shown(&output), &(output.status.code(), text(&answer["result"])), &(Some(code), result))
        .map_err(|error| s.env.explain(&error))?;
    Ok(answer)
}

/// Without a digest the command only shows what it would do.
async fn previewed(s: &Stage, direction: &str) -> Result<(Value, String)> {
    let answer = repair(s, &[direction], (1, "NotConfirmed")).await?;
    let digest = text(&answer["evidence"]["slot"]["evidenceDigest"]).to_owned();
    Ok((answer, digest))
}

fn says(answer: &Value, part: &str) -> Result<()> {
    expect(&format!("{part} in {}", answer["message"]), &text(&answer["message"]).contains(part), &true)
}

/// Every statement for one member that has left the operator, as member and text.
fn local_statements(s: &Stage) -> Vec<(String, String)> {
    let all = [StatementKind::Rename, StatementKind::Exchange].into_iter().flat_map(|kind| s.requests(kind));
    let local = all.filter(|request| !request.statement.text.contains("ON CLUSTER"));
    let mut sent: Vec<_> = local.map(|it| (s.member_name(it.member), it.statement.text.clone())).collect();
    sent.sort();
    sent
}

// way out: PARTIAL_TERMINAL
// proves: Q-1, Q-3, J-1
async fn refuses_and_finishes(s: &mut Stage) -> Result<()> {
    let (generations, object) = partial(s).await?;
    s.stays_as_it_is().await?;
    let (effects, decided) = (s.effects(), verdicts(s).await?);
    let (_, digest) = previewed(s, "--finish").await?;
    let finish = ["--finish", "--evidence-digest", digest.as_str()];

    s.env.proxy(1)?.door(Door::Closed).await?;
    let unreachable = repair(s, &finish, (1, "Refused")).await?;
    s.env.proxy(1)?.door(Door::Open).await?;
    says(&unreachable, "ENDPOINT_UNAVAILABLE")?;

    let db = &s.database;
    s.env
        .cluster
        .sql(1, &format!("CREATE TABLE {db}.other (id UInt64) ENGINE = MergeTree ORDER BY id"))
        .await?;
    let swap = format!("EXCHANGE TABLES {db}.{TARGET} AND {db}.other");
    s.env.cluster.sql(1, &swap).await?;
    let foreign = repair(s, &finish, (1, "Refused")).await?;
    says(&foreign, &s.member_name(1))?;
    expect("verdicts", &verdicts(s).await?, &decided)?;
    // The operator refuses the same, whoever writes the verdict.
    let foreign_digest = text(&foreign["evidence"]["slot"]["evidenceDigest"]);
    refused_verdict(s, &object, foreign_digest, &s.member_name(1)).await?;
    s.env.cluster.sql(1, &swap).await?;
    s.env.cluster.sql(1, &format!("DROP TABLE {db}.other SYNC")).await?;

    let stale = repair(s, &["--finish", "--evidence-digest", foreign_digest], (1, "NotConfirmed")).await?;
    says(&stale, "the evidence has changed")?;
    refused_verdict(s, &object, foreign_digest, "the evidence has changed").await?;
    expect("statements and writes", &s.effects(), &effects)?;
    s.expect_tables(&[generations.after(), generations.before()]).await?;

    let (reader, (plan, _)) = (s.reader(), previewed(s, "--finish").await?);
    let screen = s.run_sh("repair-finish", &[]).await?;
    // The command has ended, so the object and the tables show the end already.
    expect("outcome", &s.env.publication(SPACE, &s.name()).await?["status"]["outcome"], &json!("Succeeded"))?;
    succeeds(s, generations).await?;
    let steps = plan["statements"].as_array().into_iter().flatten();
    let mut planned: Vec<_> =
        steps.map(|step| (text(&step["replica"]).to_owned(), text(&step["sql"]).to_owned())).collect();
    planned.sort();
    expect("the statements that were shown", &planned, &local_statements(s))?;
    expect(&screen, &planned.iter().all(|(_, sql)| screen.contains(sql)), &true)?;
    reader.saw_only(&ROWS).await?;
    repair(s, &["--revert"], (1, "Refused")).await.map(drop)
}

async fn refused_verdict(s: &Stage, object: &Value, evidence: &str, why: &str) -> Result<()> {
    let made =
        s.env.control_plane.create(Kind::Verdict, PLATFORM, spec(s, object, "Finish", evidence)).await?;
    let (kind, _, message) = settled(s, text(&made["metadata"]["name"])).await?;
    expect(&message, &(kind.as_str(), message.contains(why)), &("Refused", true))
}

/// The new table is kept, and can be published under the name that it has then.
// proves: Q-4
async fn reverts(s: &mut Stage) -> Result<()> {
    let (generations, _) = partial(s).await?;
    let reader = s.reader();
    let screen = s.run_sh("repair-revert", &[]).await?;
    let object = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    let kept = text(&object["status"]["repair"]["newTable"]);
    expect(&screen, &screen.contains(&format!("It is kept as {kept}:")), &true)?;
    let tables = BTreeMap::from([(TARGET.to_owned(), generations.old), (kept.to_owned(), generations.new)]);
    s.expect_tables(&[tables.clone(), tables]).await?;
    expect("the old rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![ROWS[0]; 2])?;
    expect("members swapped again", &swapped_again(s), &vec![0])?;
    slot_is(s, "ABANDONED").await?;
    expect(
        "flaws of the receipt",
        &verified(s, &receipt(s, &s.name(), &[]).await?, true, 0).await?,
        &vec![],
    )?;

    let mut again = s.publication(ROWS[1]).candidate(kept);
    again.name.push_str("-again");
    s.env.publish(&again).await?;
    s.env.wait_outcome(SPACE, &again.name, "Succeeded", SOON).await?;
    s.published(ROWS[1]).await?;
    reader.saw_only(&ROWS).await
}

// proves: Q-4
async fn reverts_the_first(s: &mut Stage) -> Result<()> {
    s.tables(false, ROWS[1]).await?;
    let new = s.env.cluster.generation(0, &s.database, CANDIDATE).await?.context("the candidate")?;
    s.env.cluster.sql_everywhere(&format!("GRANT TABLE ENGINE ON `Null` TO {PUBLISHER}")).await?;
    s.env.fail_next(StatementKind::Rename, &[1])?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    s.blocked("PARTIAL_TERMINAL").await?;
    s.run_sh("repair-revert", &[]).await?;
    let object = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    let kept = BTreeMap::from([(text(&object["status"]["repair"]["newTable"]).to_owned(), new)]);
    s.expect_tables(&[kept.clone(), kept]).await
}

// way out: FAILED_UNCHANGED
// proves: Q-1
async fn failed_everywhere(s: &mut Stage) -> Result<()> {
    let generations = tables(s).await?;
    s.env.fail_next(StatementKind::Exchange, &[0, 1])?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    s.blocked("FAILED_UNCHANGED").await?;
    s.run_sh("repair-finish", &[]).await?;
    succeeds(s, generations).await?;
    expect("members swapped again", &swapped_again(s), &vec![0, 1])
}

/// A replica serves the old table again after the commit. The operator leaves that to a person.
// proves: Q-1
async fn went_back(s: &mut Stage) -> Result<()> {
    automatic(s).await?;
    let generations = tables(s).await?;
    s.committed_and_read_only_on(1).await?;
    s.swap_on(1).await?;
    s.env.cluster.restore_replica(1, &s.database, CANDIDATE).await?;
    s.poke().await?;
    expect("cause", &s.blocked("CLEANUP_BLOCKED").await?["status"]["cause"], &json!("MemberPending"))?;
    s.stays_as_it_is().await?;
    s.run_sh("repair-finish", &[]).await?;
    succeeds(s, generations).await?;
    expect("members swapped again", &swapped_again(s), &vec![1])
}

/// Deletes the blocked object, and returns its operation.
async fn orphaned(s: &Stage, object: &Value) -> Result<String> {
    let operation = text(&object["status"]["operationId"]);
    s.env.control_plane.delete(Kind::Publication, SPACE, &s.name()).await?;
    s.status("DeletionBlocked", |o| truth(o, "DeletionBlocked") == Some("True")).await?;
    s.run_sh("orphan", &[("OPERATION", operation)]).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &s.name(), SOON).await?;
    Ok(operation.to_owned())
}

// proves: Q-1
async fn without_the_object(s: &mut Stage) -> Result<()> {
    let (generations, object) = partial(s).await?;
    let (reader, operation) = (s.reader(), orphaned(s, &object).await?);
    s.expect_tables(&[generations.after(), generations.before()]).await?;
    s.run_sh("repair-by-target", &[]).await?;
    s.published(ROWS[1]).await?;
    slot_is(s, "COMPLETED").await?;
    reader.saw_only(&ROWS).await?;
    eventually(SOON, "the receipt of the end", || async {
        let receipt = receipt(s, &operation, &["--platform-namespace", PLATFORM]).await?;
        let live = verified(s, &receipt, true, 0).await;
        Ok(Seen::when(live.as_ref().is_ok_and(Vec::is_empty), format!("{live:?}")))
    })
    .await
}

/// A new operator finds the record by itself.
// proves: Q-1
async fn automatic_without_the_object(s: &mut Stage) -> Result<()> {
    let (_, object) = partial(s).await?;
    orphaned(s, &object).await?;
    s.env.operator(0)?.restart().await?;
    automatic(s).await?;
    eventually(SOON, "COMPLETED", || async {
        let phase = s.slot().await?.phase;
        Ok(Seen::when(phase == "COMPLETED", phase))
    })
    .await?;
    s.published(ROWS[1]).await
}

/// Rows were added to the new table. The operator does not finish by itself, and --yes is not enough.
// proves: Q-2
async fn changed_table(s: &mut Stage) -> Result<()> {
    let (generations, _) = partial(s).await?;
    s.env.cluster.insert_on(0, &s.database, TARGET, 1, 900).await?;
    s.env.cluster.sql(1, &format!("SYSTEM SYNC REPLICA {}.{}", s.database, CANDIDATE)).await?;
    automatic(s).await?;
    s.blocked("ROW_COUNT_MISMATCH").await?;
    expect("members swapped again", &swapped_again(s), &vec![])?;
    let hurried = s.run_sh("repair-finish", &[]).await.err().context("--yes is refused")?.to_string();
    expect(&hurried, &hurried.contains("there are warnings"), &true)?;
    let (plan, digest) = previewed(s, "--finish").await?;
    expect(&plan.to_string(), &text(&plan["warnings"][0]).starts_with("ROW_COUNT_MISMATCH"), &true)?;
    repair(s, &["--finish", "--evidence-digest", &digest], (0, "Finished")).await?;
    succeeds(s, generations).await?;
    s.published(ROWS[1] + 1).await
}

/// The repair's own EXCHANGE keeps failing. A second order goes on, here the other way.
// proves: Q-3
async fn blocked_repair(s: &mut Stage) -> Result<()> {
    let (generations, _) = partial(s).await?;
    let (reader, story) = (s.reader(), s.story().await?);
    let failing = s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).lasting())?;
    let (_, digest) = previewed(s, "--finish").await?;
    repair(s, &["--finish", "--evidence-digest", &digest], (4, "Blocked")).await?;
    expect("attempts", &failing.hits(), &3)?;
    let running = |status: &Value| status["conditions"].to_string().contains(r#""reason":"Repairing""#);
    expect("a status that says Repairing", &story.statuses().iter().any(running), &true)?;
    failing.remove();
    let (_, digest) = previewed(s, "--revert").await?;
    let answer = repair(s, &["--revert", "--evidence-digest", &digest], (0, "Reverted")).await?;
    let kept = text(&answer["newTableKeptAs"]).to_owned();
    let tables = BTreeMap::from([(TARGET.to_owned(), generations.old), (kept, generations.new)]);
    s.expect_tables(&[tables.clone(), tables]).await?;
    reader.saw_only(&ROWS).await
}

/// The PublicationCluster reports it, and the command ends with that.
// proves: Q-1
async fn blocked_without_the_object(s: &mut Stage) -> Result<()> {
    let (_, object) = partial(s).await?;
    orphaned(s, &object).await?;
    let failing = s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange).lasting())?;
    let said = s.run_sh("repair-by-target", &[]).await.err().context("the repair is blocked")?.to_string();
    expect(&said, &(said.contains("exit status: 4") && said.contains(&s.member_name(1))), &true)?;
    failing.remove();
    s.run_sh("repair-by-target", &[]).await?;
    s.published(ROWS[1]).await?;
    let is_gone = |cluster: &Value| truth(cluster, "RepairBlocked").is_none().then_some(());
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "no RepairBlocked", is_gone).await
}

/// Nobody waits for the statement's deadline, and the operator later clears the candidate's name by itself.
// way out: OUTCOME_UNKNOWN EntryNotFound
// proves: Q-2, Q-5
async fn lost_statement(s: &mut Stage) -> Result<()> {
    let generations = s.impatient_tables().await?;
    s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange))?;
    s.env.publish(&s.publication(ROWS[1])).await?;
    s.entry_not_found().await?;
    s.run_sh("repair-finish", &[]).await?;
    succeeds(s, generations).await?;
    let decided = verdicts(s).await?;
    expect("the fenced name", &text(&inspected(s).await?["slot"]["fences"][0]["name"]), &CANDIDATE)?;
    eventually(SOON * 3, "the operator has cleared the name", || async {
        let payload = s.slot().await?.payload;
        Ok(Seen::when(payload["steps"][0]["cleared"] == true, payload))
    })
    .await?;
    expect("fenced names", &inspected(s).await?["slot"]["fences"], &json!([]))?;
    expect("verdicts", &verdicts(s).await?, &decided)
}
