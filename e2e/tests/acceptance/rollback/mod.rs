//! retained tables, their expiry, rollbacks and the drift watch. Tables are told apart by their rows.

mod left;
pub mod prune;
mod unreachable;

use crate::case::{Case, case};
use crate::commands::cli::{run, run_until, text as printed};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{TARGET, text, truth};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use k8s_openapi::jiff::Timestamp;
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[CASES, left::CASES, prune::CASES, unreachable::CASES];

const CASES: &[Case] = &[
    case("retain_roll_back_and_forth", 2, |s| Box::pin(back_and_forth(s))).by_default(),
    case("retain_expires_without_its_object", 2, |s| Box::pin(expires(s))),
    case("retain_a_fifth_table", 2, |s| Box::pin(fifth(s))),
    case("retain_rollback_gives_up", 2, |s| Box::pin(gives_up(s))),
    case("retain_rollback_needs_approval", 2, |s| Box::pin(needs_approval(s))),
    case("retain_expiry_blocked", 2, |s| Box::pin(expiry_blocked(s))),
    case("retain_drift_is_reported", 2, |s| Box::pin(drift(s))),
    case("retain_in_a_replicated_database", 2, |s| Box::pin(in_a_replicated_database(s))).dropping(),
    case("retain_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s))),
];

const DAY: u64 = 86_400;

pub fn named(s: &Stage, suffix: &str, rows: u64) -> Publication {
    Publication::new(SPACE, &format!("{}-{suffix}", s.name()), &s.database, TARGET, rows)
        .candidate(&format!("{TARGET}__pub_{suffix}"))
}

/// Publishes a new table with so many rows, and gives the object.
pub async fn publish(s: &Stage, rows: u64, more: Value) -> Result<Value> {
    let publication = named(s, &rows.to_string(), rows).with(more);
    s.env.cluster.table_with_rows(&s.database, &publication.candidate, rows, 100).await?;
    s.env.publish(&publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await
}

pub fn keep(seconds: u64) -> Value {
    json!({"retain": {"seconds": seconds}})
}

pub fn undoing(s: &Stage, object: &Value, suffix: &str, rows: u64) -> Publication {
    named(s, suffix, rows).with(json!({"restore": {"operationId": object["status"]["operationId"]}}))
}

/// On one member: the rows of the target, and those of each retired table in ascending order. No other table may exist.
async fn rows_on(s: &Stage, member: usize) -> Result<(u64, Vec<u64>)> {
    let query = format!("SELECT name, total_rows FROM system.tables WHERE database = '{}'", s.database);
    let (mut live, mut retired) = (0, Vec::new());
    for row in s.env.cluster.rows(member, &query).await? {
        let rows = row[1].parse().context("total_rows")?;
        if row[0] == TARGET {
            live = rows;
        } else {
            expect(&format!("{} is a retired name", row[0]), &row[0].contains("__retired_"), &true)?;
            retired.push(rows);
        }
    }
    retired.sort_unstable();
    Ok((live, retired))
}

pub async fn expect_rows(s: &Stage, live: u64, retired: &[u64]) -> Result<()> {
    for member in 0..s.env.cluster.members.len() {
        expect(
            "rows of the live and the retired tables",
            &rows_on(s, member).await?,
            &(live, retired.to_vec()),
        )?;
    }
    Ok(())
}

/// Waits until the record is free and lists so many tables.
async fn until_listed(s: &Stage, tables: usize) -> Result<()> {
    let waited = eventually(SOON, "the expiry has ended", || async {
        let slot = s.slot().await?;
        let moved = slot.payload["retention"]["moves"].is_object() && slot.phase == "COMPLETED";
        let listed = slot.payload["retained"].as_array().map(Vec::len);
        Ok(Seen::when(moved && listed == Some(tables), format!("{} {listed:?}", slot.phase)))
    });
    waited.await.map_err(|error| s.env.explain(&error))
}

/// Runs a command on this case's target, and gives what it printed.
pub async fn command(s: &Stage, verb: &str, more: &[&str], code: i32) -> Result<String> {
    let target = format!("{}.{TARGET}", s.database);
    let args = [&[verb, &target, "-n", SPACE], more].concat();
    let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    expect(&format!("exit code of {args:?}:\n{}", printed(&output)), &output.status.code(), &Some(code))?;
    Ok(printed(&output))
}

pub async fn cluster_condition(s: &Stage, kind: &str, status: Option<&str>) -> Result<String> {
    let found = |cluster: &Value| {
        let message = condition(cluster, kind).map(|condition| text(&condition["message"]).to_owned());
        (truth(cluster, kind) == status).then(|| message.unwrap_or_default())
    };
    s.env
        .wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, &format!("{kind} is {status:?}"), found)
        .await
}

async fn until_metric(s: &Stage, line: &str) -> Result<()> {
    eventually(SOON, line, || async {
        let metrics = s.env.operators.first().context("an operator")?.metrics().await?;
        Ok(Seen::when(metrics.lines().any(|found| found == line), "another value"))
    })
    .await
}

// proves
async fn back_and_forth(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let old = s.env.cluster.generation(0, &s.database, TARGET).await?;
    let first = publish(s, 5, keep(DAY)).await?;
    expect_rows(s, 5, &[3]).await?;
    let kept = &first["status"]["retained"][0];
    expect(
        "the retained table",
        &s.env.cluster.generation(1, &s.database, text(&kept["table"])).await?,
        &old,
    )?;
    expect("CleanedUp", &condition(&first, "CleanedUp").map(|c| text(&c["reason"])), &Some("Retained"))?;
    verified(s, &receipt(s, text(&first["metadata"]["name"]), &[]).await?, true, 0).await?;
    for more in [&[][..], &["--live"]] {
        let history = command(s, "history", more, 0).await?;
        expect(&history, &history.contains(&format!("Retained  {}", text(&kept["table"]))), &true)?;
    }

    let manifest = undoing(s, &first, "planned", 3).manifest().to_string();
    let planned =
        run_until(s.env.control_plane.kubeconfig(), &["plan", "-f", "-", "-o", "json"], &manifest, 0).await?;
    expect(&printed(&planned), &planned.status.code(), &Some(0))?;
    let plan: Value = serde_json::from_slice(&planned.stdout).context("the plan")?;
    let steps = plan["statements"].as_array().into_iter().flatten().map(|statement| text(&statement["step"]));
    expect("planned steps", &steps.collect(), &vec!["restore", "publish", "retire"])?;

    // The answer to the rename is lost, and a scheduler repeats the command.
    s.env.rule(s.fault(Fault::DropAnswer, StatementKind::Rename))?;
    for _ in 0..2 {
        command(s, "rollback", &["--invocation-id", "undo"], 0).await?;
        expect_rows(s, 3, &[5]).await?;
    }
    expect("the live table", &s.env.cluster.generation(1, &s.database, TARGET).await?, &old)?;
    let again = undoing(s, &first, "again", 3);
    s.env.publish(&again).await?;
    let failed = s.env.wait_outcome(SPACE, &again.name, "Failed", SOON).await?;
    expect("code", &text(&failed["status"]["error"]["code"]), &"GENERATION_NOT_RETAINED")?;

    command(s, "rollback", &[], 0).await?;
    expect_rows(s, 5, &[3]).await?;
    let history = command(s, "history", &[], 0).await?;
    let live = history.lines().find(|line| line.starts_with("Live")).unwrap_or_default();
    expect(&history, &(live.contains("(rollback)") && live.ends_with(" 5")), &true)?;
    let row = crate::sets::kind::listed(s, s.env.control_plane.kubeconfig(), TARGET).await?;
    let shown =
        json!([row["rows"], row["rollback"], row["leftoverCandidates"], row["lastPublication"]["outcome"]]);
    expect("its row in `tables`", &shown, &json!([5, true, [], "Succeeded"]))?;
    // The rollbacks have not made the data any newer.
    let published: Timestamp = text(&first["status"]["dispatchTime"]).parse().context("dispatchTime")?;
    let labels = format!("publication_cluster=\"platform/analytics\",table=\"{}.{TARGET}\"", s.database);
    let series = format!("publication_table_last_success_timestamp_seconds{{{labels}}}");
    until_metric(s, &format!("{series} {}", published.as_second())).await?;
    s.expect_entries(3, 5, 0).await
}

/// The platform's default applies. The object is deleted, and the process that retained the table is gone.
// proves
async fn expires(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| cluster["spec"]["access"][0]["retain"] = json!({"seconds": 2})).await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    // Until the restart no expiry can take the record.
    let held = s
        .env
        .rule(s.fault(Fault::CutBeforeSend, StatementKind::Update).containing("generation\":").lasting())?;
    let first = publish(s, 5, json!({})).await?;
    held.reached(1, SOON).await?;
    let refused = command(s, "rollback", &[], 1).await?;
    expect(&refused, &refused.contains("expired at"), &true)?;
    let proof = receipt(s, text(&first["metadata"]["name"]), &[]).await?;
    s.env.control_plane.forget_publications().await?;
    s.env.operator(0)?.kill9().await?;
    expect_rows(s, 5, &[3]).await?;
    held.remove();
    s.env.operator(0)?.restart().await?;
    until_listed(s, 0).await?;
    s.published(5).await?;
    verified(s, &proof, true, 0).await?;

    let late = undoing(s, &first, "late", 3);
    s.env.publish(&late).await?;
    let failed = s.env.wait_outcome(SPACE, &late.name, "Failed", SOON).await?;
    expect("code", &text(&failed["status"]["error"]["code"]), &"GENERATION_NOT_RETAINED")?;
    publish(s, 6, keep(0)).await?;
    s.published(6).await
}

// proves: R-5
async fn fifth(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 1, 0).await?;
    let second = publish(s, 2, keep(DAY)).await?;
    let third = publish(s, 3, keep(DAY)).await?;
    for rows in 4..=6 {
        publish(s, rows, keep(DAY)).await?;
    }
    until_listed(s, 4).await?;
    expect_rows(s, 6, &[2, 3, 4, 5]).await?;
    let refused = command(s, "rollback", &["--to", text(&second["status"]["operationId"])], 1).await?;
    expect(&refused, &refused.contains("GENERATION_NOT_RETAINED"), &true)?;
    command(s, "rollback", &["--to", &text(&third["status"]["operationId"])[..12]], 0).await?;
    expect_rows(s, 2, &[3, 4, 5, 6]).await
}

/// The rollback has renamed its table and cannot take the record. Then it is deleted.
// proves: R-6
async fn gives_up(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let first = publish(s, 5, keep(DAY)).await?;
    let lost = s.env.rule(s.fault_of_cas(Fault::CutBeforeSend, "PREPARED").lasting())?;
    let back = undoing(s, &first, "back", 3);
    s.env.publish(&back).await?;
    lost.reached(1, SOON).await?;
    expect(
        "rows under the candidate name",
        &s.env.cluster.counts(&s.database, &back.candidate).await?,
        &vec![3, 3],
    )?;
    s.env.control_plane.delete(Kind::Publication, SPACE, &back.name).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &back.name, SOON).await?;
    lost.remove();
    expect_rows(s, 5, &[3]).await?;

    s.env.publish(&back).await?;
    let spent = |o: &Value| (o["status"]["error"]["code"] == "CANDIDATE_NAME_SPENT").then_some(());
    s.wait(&back.name, "the name is spent", spent).await?;
    command(s, "rollback", &[], 0).await?;
    expect_rows(s, 3, &[5]).await
}

/// The checks read the table under its retired name, and one approval serves both admissions.
// proves: R-6
async fn needs_approval(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let first = publish(s, 5, keep(DAY)).await?;
    s.platform(|cluster| cluster["spec"]["access"][0]["approval"] = "Required".into()).await?;
    let back = undoing(s, &first, "back", 3).with(json!({"checks": [{"name": "key", "unique": ["id"]}]}));
    s.env.publish(&back).await?;
    let waits =
        |o: &Value| (o["status"]["error"]["code"] == "APPROVAL_REQUIRED").then(|| o["status"].clone());
    let status = s.wait(&back.name, "it waits for an approval", waits).await?;
    expect("the check", &text(&status["checks"][0]["result"]), &"Passed")?;
    expect_rows(s, 5, &[3]).await?;

    let args = ["approve", &back.name, "-n", SPACE, "--yes"];
    let approved = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    expect(&printed(&approved), &approved.status.code(), &Some(0))?;
    s.env.wait_outcome(SPACE, &back.name, "Succeeded", SOON).await?;
    expect_rows(s, 3, &[5]).await
}

/// Without a target the retained table may be the last copy, so it stays. A rollback then brings it back.
// proves
async fn expiry_blocked(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let held = s
        .env
        .rule(s.fault(Fault::CutBeforeSend, StatementKind::Update).containing("generation\":").lasting())?;
    let first = publish(s, 5, keep(1)).await?;
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}.{TARGET} SYNC", s.database)).await?;
    let message = cluster_condition(s, "ExpiryBlocked", Some("True")).await?;
    held.remove();
    expect(&message, &message.contains("is kept, because on"), &true)?;
    until_metric(s, "publication_expiries_blocked 1").await?;
    let back = undoing(s, &first, "back", 3);
    s.env.publish(&back).await?;
    s.env.wait_outcome(SPACE, &back.name, "Succeeded", SOON).await?;
    cluster_condition(s, "ExpiryBlocked", None).await?;
    s.published(3).await
}

/// Watches this case's database only: those of earlier cases are gone.
async fn watch_drift(s: &mut Stage) -> Result<()> {
    let database = s.database.clone();
    s.platform(|cluster| {
        cluster["spec"]["driftCheckSeconds"] = 1.into();
        cluster["spec"]["access"][0]["databases"] = json!([{"name": database}]);
    })
    .await?;
    cluster_condition(s, "Drifted", Some("False")).await.map(drop)
}

// proves: R-7
async fn drift(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let first = publish(s, 5, keep(DAY)).await?;
    watch_drift(s).await?;
    let (db, effects) = (s.database.clone(), s.effects());
    let swap =
        format!("EXCHANGE TABLES {db}.{TARGET} AND {db}.{}", text(&first["status"]["retained"][0]["table"]));
    s.env.cluster.sql(1, &swap).await?;
    let message = cluster_condition(s, "Drifted", Some("True")).await?;
    let replica = s.member_name(1);
    let host = replica.split(' ').next().unwrap_or_default();
    expect("message", &message, &format!("{db}.{TARGET} is another table on {host}"))?;
    until_metric(s, "publication_drifted_targets 1").await?;
    eventually(SOON, "an event", || async {
        let events = s.env.control_plane.kubectl(["get", "events", "-n", PLATFORM]).await?;
        Ok(Seen::when(events.contains("Drifted") && events.contains(&message), events))
    })
    .await?;
    s.env.cluster.sql(1, &swap).await?;
    cluster_condition(s, "Drifted", Some("False")).await?;

    s.env.cluster.sql(0, &format!("ALTER TABLE {db}.{TARGET} ADD COLUMN more UInt8")).await?;
    let message = cluster_condition(s, "Drifted", Some("True")).await?;
    expect(&message, &message.contains("has another definition"), &true)?;
    let ignore =
        json!({"metadata": {"annotations": {"clickhouse.dpone.dev/ignore-drift": format!("{db}.{TARGET}")}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &ignore).await?;
    cluster_condition(s, "Drifted", Some("False")).await?;
    expect("statements sent", &s.effects(), &effects)
}

// proves
async fn on_shards(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    s.env.publish(&s.publication(7).with(keep(DAY))).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    command(s, "rollback", &["--retain", "1s"], 0).await?;
    until_listed(s, 0).await?;
    s.published_by_shard(&[2, 1]).await?;
    watch_drift(s).await
}

// proves
async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 5, keep(DAY)).await?;
    expect_rows(s, 5, &[3]).await?;
    command(s, "rollback", &["--retain", "1s"], 0).await?;
    until_listed(s, 0).await?;
    s.published(3).await?;
    s.expect_entries(2, 4, 1).await
}
