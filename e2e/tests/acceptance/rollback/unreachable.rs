//! `rollback --allow-unreachable`, with one of three replicas down. Tables are told apart by their rows.

use crate::case::{Case, case};
use crate::checks::approval::person;
use crate::commands::cli::{run, text as printed};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{TARGET, text};
use crate::recovery::verdicts::{applied, settled, verdicts};
use crate::rollback::{expect_rows, keep, named, publish};
use crate::stage::{SOON, SPACE, Stage, expect};
use k8s_openapi::jiff::Timestamp;
use publication_e2e::Result;
use publication_e2e::cluster::MemberSpec;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use serde_json::Value;
use std::path::Path;

pub const CASES: &[Case] = &[
    case("unreachable_replica_catches_up", 3, |s| Box::pin(catches_up(s))).by_default(),
    case("unreachable_replica_loses_its_entry", 3, |s| Box::pin(loses_its_entry(s))),
    case("unreachable_replica_is_removed_and_returns", 3, |s| Box::pin(removed_and_returns(s))),
];

const GOOD: u64 = 3;
const BAD: u64 = 5;

/// Publishes the bad table over the good one, and kills a replica. Returns the publication.
async fn outage(s: &mut Stage, member: usize) -> Result<Value> {
    s.env.cluster.table_with_rows(&s.database, TARGET, GOOD, 0).await?;
    let bad = publish(s, BAD, keep(86_400)).await?;
    s.env.kill_member(member).await?;
    Ok(bad)
}

async fn rollback(s: &Stage, kubeconfig: &Path, code: i32) -> Result<String> {
    let target = format!("{}.{TARGET}", s.database);
    let args = [
        "rollback",
        &target,
        "-n",
        SPACE,
        "--allow-unreachable",
        "--invocation-id",
        "undo",
        "--timeout",
        "90s",
    ];
    let output = run(kubeconfig, &args, "").await?;
    expect(&format!("exit code of {args:?}:\n{}", printed(&output)), &output.status.code(), &Some(code))?;
    Ok(printed(&output))
}

/// The names of the rollbacks of this case.
async fn rollbacks(s: &Stage) -> Result<Vec<String>> {
    let path = "jsonpath={.items[?(@.spec.restore)].metadata.name}";
    let names = s.env.control_plane.kubectl(["get", "clusterpublications", "-n", SPACE, "-o", path]).await?;
    Ok(names.split_whitespace().map(str::to_owned).collect())
}

/// These members serve the rows of the good table.
async fn expect_good(s: &Stage, members: &[usize]) -> Result<()> {
    for member in members {
        let ids = s
            .env
            .cluster
            .sql(*member, &format!("SELECT id FROM {}.{TARGET} ORDER BY id", s.database))
            .await?;
        expect(&format!("rows on member {member}"), &ids.as_str(), &"0\n1\n2\n")?;
    }
    Ok(())
}

async fn succeeded(s: &Stage, name: &str) -> Result<()> {
    s.wait(name, "it succeeds", |object| (object["status"]["outcome"] == "Succeeded").then_some(())).await
}

async fn until_code(s: &Stage, name: &str, code: &str) -> Result<Value> {
    s.wait(name, code, |object| (object["status"]["error"]["code"] == code).then(|| object["status"].clone()))
        .await
}

/// The first replica is the one that the operator would ask first.
// proves: X-4
async fn catches_up(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, &format!("{TARGET}__pub_later"), 7, 200).await?;
    outage(s, 0).await?;
    let later = named(s, "later", 7);
    s.env.publish(&later).await?;
    until_code(s, &later.name, "ENDPOINT_UNAVAILABLE").await?;
    // Creation times have whole seconds, and only a newer object supersedes.
    let created = s.env.publication(SPACE, &later.name).await?["metadata"]["creationTimestamp"].clone();
    let created: Timestamp = text(&created).parse().context("creationTimestamp")?;
    let is_over =
        || async { Ok(Seen::when(Timestamp::now().as_second() > created.as_second(), "the same second")) };
    eventually(SOON, "the next second", is_over).await?;

    let refused = rollback(s, &person(s, "publication-author").await?, 1).await?;
    expect(&refused, &(refused.contains("needs the verdict role"), rollbacks(s).await?), &(true, vec![]))?;

    let before = verdicts(s).await?;
    for _ in 0..2 {
        let told = rollback(s, s.env.control_plane.kubeconfig(), 0).await?;
        expect(&told, &(told.contains("2 of 3 replicas serve") && told.contains(&s.member_name(0))), &true)?;
        expect_good(s, &[1, 2]).await?;
    }
    let history =
        s.shell(&format!("publication-operator history {}.{TARGET} -n {SPACE} 2>&1", s.database)).await?;
    expect(&history, &history.contains("may have swapped the tables already"), &true)?;
    let verdict = verdicts(s).await?.into_iter().find(|name| !before.contains(name)).context("a verdict")?;
    expect("the verdict", &settled(s, &verdict).await?.0.as_str(), &"Applied")?;
    expect("the record", &s.slot().await?.phase.as_str(), &"IN_PROGRESS")?;

    s.env.restart_member(0).await?;
    let name = rollbacks(s).await?.pop().context("the rollback")?;
    succeeded(s, &name).await?;
    expect_good(s, &[0, 1, 2]).await?;
    // The publication that waited for the replica does not undo the rollback.
    until_code(s, &later.name, "SUPERSEDED").await?;
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}.{} SYNC", s.database, later.candidate)).await?;
    expect_rows(s, GOOD, &[BAD]).await?;
    verified(s, &receipt(s, &name, &[]).await?, true, 0).await.map(drop)
}

/// The platform demands an approval too.
// proves
async fn loses_its_entry(s: &mut Stage) -> Result<()> {
    outage(s, 2).await?;
    s.platform(|cluster| cluster["spec"]["access"][0]["approval"] = "Required".into()).await?;
    let kubeconfig = s.env.control_plane.kubeconfig();
    let approve = async {
        let created = || async { Ok(rollbacks(s).await?.pop().map_or(Seen::not_yet("none"), Seen::Done)) };
        let name = eventually(SOON, "the rollback exists", created).await?;
        until_code(s, &name, "APPROVAL_REQUIRED").await?;
        expect("the record", &s.slot().await?.phase.as_str(), &"COMPLETED")?;
        s.shell(&format!("publication-operator approve {name} -n {SPACE} --yes")).await.map(|_| name)
    };
    let (_, name) = tokio::try_join!(rollback(s, kubeconfig, 0), approve)?;
    expect_good(s, &[0, 1]).await?;

    s.env.keeper().forget_entries().await?;
    s.env.restart_member(2).await?;
    until_code(s, &name, "OUTCOME_UNKNOWN").await?;
    let shown = printed(&run(s.env.control_plane.kubeconfig(), &["status", &name, "-n", SPACE], "").await?);
    expect(&shown, &shown.contains("repair"), &true)?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![GOOD, GOOD, BAD])?;
    s.shell(&format!("publication-operator repair {name} -n {SPACE} --finish --yes")).await?;
    succeeded(s, &name).await?;
    expect_good(s, &[0, 1, 2]).await?;
    expect_rows(s, GOOD, &[BAD]).await
}

/// Makes `remote_servers` and the PublicationCluster list these replicas, and binds the control table to them.
async fn list_replicas(s: &mut Stage, members: &[MemberSpec]) -> Result<()> {
    s.env.cluster.respec(|spec| spec.members = members.to_vec())?;
    for member in 0..members.len() {
        s.env.cluster.sql(member, "SYSTEM RELOAD CONFIG").await?;
    }
    s.platform(|cluster| cluster["spec"]["members"].as_array_mut().unwrap().truncate(members.len())).await?;
    applied(s, "rebound-cluster").await.map(drop)
}

/// The queue has forgotten the swap when the replica returns, so it has the bad table. The steps are those of replicas.md.
// way out: TARGET_INVALID
// proves: X-4, J-4, B-7
async fn removed_and_returns(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let bad = outage(s, 2).await?;
    rollback(s, s.env.control_plane.kubeconfig(), 0).await?;
    let (all, name) =
        (s.env.cluster.spec.members.clone(), rollbacks(s).await?.pop().context("the rollback")?);
    let dropped = || async { s.run_sql_with("drop-replica", 0, &[("r2", "r3")]).await.map(Seen::Done) };
    eventually(SOON, "the replica's Keeper session has expired", dropped).await?;
    list_replicas(s, &all[..2]).await?;
    applied(s, "rebound-slot").await?;
    succeeded(s, &name).await?;
    expect_good(s, &[0, 1]).await?;
    let rolled_back = s.env.publication(SPACE, &name).await?;

    s.env.keeper().forget_entries().await?;
    s.env.restart_member(2).await?;
    list_replicas(s, &all).await?;
    let next = named(s, "next", 7);
    s.env.cluster.table_with_rows(&s.database, &next.candidate, 7, 200).await?;
    s.env.publish(&next).await?;
    let status = until_code(s, &next.name, "TARGET_INVALID").await?;
    expect(&status.to_string(), &text(&status["error"]["remedy"]).contains("replicas.md"), &true)?;

    let own = format!("'{}'", s.database);
    let paths = async |member| s.ask_sql("keeper-paths", member, &[("'shop'", &own)]).await;
    let (right, returned) = (paths(0).await?, paths(2).await?);
    let path = right.lines().find_map(|line| line.strip_prefix(&format!("{TARGET}\t"))).context(&right)?;
    let good =
        returned.lines().find_map(|line| line.strip_suffix(&format!("\t{path}"))).context(&returned)?;
    expect("the table with that path", &good, &text(&bad["status"]["retained"][0]["table"]))?;
    s.run_sql_with("swap-returned", 2, &[("orders__retired_1", good)]).await?;
    let kept = text(&rolled_back["status"]["retained"][0]["table"]);
    s.run_sql_with("rename-returned", 2, &[("orders__retired_1", good), ("orders__retired_2", kept)]).await?;
    for table in [TARGET, kept] {
        s.run_sql_with("restore-returned", 2, &[(".orders", &format!(".{table}"))]).await?;
        s.run_sql_with("sync-replica", 2, &[(".orders", &format!(".{table}"))]).await?;
    }
    expect_good(s, &[0, 1, 2]).await?;
    s.run_sh("look-at-all", &[]).await?;
    succeeded(s, &next.name).await?;
    expect_rows(s, 7, &[GOOD, BAD]).await
}
