//! The control database, a table or Keeper's nodes are restored, and Keeper's counters start again (docs/operations/restores.md).

use crate::case::{Case, case};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::publish::desk::{Desk, rows};
use crate::rollback::{command, expect_rows, keep, publish};
use crate::sets::kind::{ended, set_is};
use crate::sets::set_of;
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("restores_control_database_then_rollback", 2, |s| Box::pin(control_database(s))),
    case("restores_control_database_of_an_older_backup", 2, |s| Box::pin(older_control_database(s))),
    case("restores_table_then_repeated_run", 2, |s| Box::pin(repeated_run(s))),
    case("restores_into_the_table_then_repeated_run", 2, |s| Box::pin(into_the_table(s))),
    case("restores_into_a_plain_table", ONE_SERVER, |s| Box::pin(into_the_table(s))),
    case("restores_control_database_with_a_running_set", 2, |s| Box::pin(running_set(s))),
    case("restores_keeper_under_a_waiting_publication", 2, |s| Box::pin(new_keeper(s))),
];

const DAY: u64 = 86_400;
const CONTROL: &str = "publication";

pub(super) fn says(said: &str, words: &str) -> Result<()> {
    expect(&format!("{words:?} in\n{said}"), &said.contains(words), &true)
}

async fn back_up(s: &Stage, database: &str) -> Result<()> {
    s.env
        .cluster
        .sql(0, &format!("BACKUP DATABASE {database} ON CLUSTER main TO File('{}')", s.database))
        .await
        .map(drop)
}

async fn drop_and_restore(s: &mut Stage, database: &str) -> Result<()> {
    // The operator would examine the cluster while it has no control table.
    s.env.operator(0)?.process().stop().await?;
    s.env.cluster.sql_everywhere(&format!("DROP DATABASE {database} SYNC")).await?;
    s.env
        .cluster
        .sql(0, &format!("RESTORE DATABASE {database} ON CLUSTER main FROM File('{}')", s.database))
        .await?;
    s.env.operator(0)?.process().cont()
}

/// The name of the object that `history` shows for the live table, or null.
async fn live_by(s: &Stage, more: &[&str]) -> Result<Value> {
    let target = format!("{}.{TARGET}", s.database);
    let printed = s
        .shell(&format!("publication-operator history {target} -n {SPACE} -o json {}", more.join(" ")))
        .await?;
    let mut history: Value = serde_json::from_str(&printed).context("the history")?;
    Ok(history["generations"][0]["publishedBy"].take())
}

// proves: C-15, R-6
async fn control_database(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 4, keep(DAY)).await?;
    let second = publish(s, 5, keep(DAY)).await?;
    back_up(s, CONTROL).await?;
    drop_and_restore(s, CONTROL).await?;
    let third = publish(s, 6, keep(DAY)).await?;
    let version = |object: &Value| object["status"]["authorityVersion"].as_u64();
    expect("the versions have started again", &(version(&third) < version(&second)), &true)?;

    let shown = [live_by(s, &[]).await?, live_by(s, &["--live"]).await?];
    command(s, "rollback", &[], 0).await?;
    expect_rows(s, 5, &[3, 4, 6]).await?;
    for shown in shown {
        expect("who had published the live table", &shown, &third["metadata"]["name"])?;
    }
    let earlier = receipt(s, text(&second["metadata"]["name"]), &[]).await?;
    let findings = verified(s, &earlier, true, 2).await?.join(" ");
    expect(
        "findings about a receipt from before the restore",
        &findings.as_str(),
        &"RecordRestored Superseded",
    )
}

// proves: C-15, R-6
async fn older_control_database(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 4, keep(DAY)).await?;
    back_up(s, CONTROL).await?;
    publish(s, 5, keep(DAY)).await?;
    drop_and_restore(s, CONTROL).await?;

    // Undoing the record's last publication would go back two.
    says(&command(s, "rollback", &["--live"], 1).await?, "choose one with --to")?;
    let refusal = command(s, "rollback", &[], 1).await?;
    says(&refusal, "GENERATION_NOT_RETAINED")?;
    says(&refusal, "docs/operations/restores.md")?;
    expect_rows(s, 5, &[3, 4]).await?;
    says(&s.run_sh("history-after-restore", &[("--live", "--live 2>&1")]).await?, "restored or replaced")?;

    let listed = command(s, "history", &[], 0).await?;
    let retired =
        listed.split_whitespace().find(|it| it.contains("__retired_")).context("a retired table")?;
    let server = s.env.cluster.member(0)?;
    let (user, password) = server.login();
    let publishing = format!(
        "CLICKHOUSE_URL=http://{} CLICKHOUSE_USER={user} CLICKHOUSE_PASSWORD='{password}' publication-operator",
        server.http()
    );
    s.run_sh("publish-retired", &[("orders__retired_ID", retired), ("publication-operator", &publishing)])
        .await?;
    expect_rows(s, 4, &[3, 4, 5]).await?;
    command(s, "rollback", &[], 0).await?;
    expect_rows(s, 5, &[3, 4, 4]).await
}

// proves: C-15, S-5
async fn running_set(s: &mut Stage) -> Result<()> {
    const TARGETS: [&str; 2] = [TARGET, "items"];
    s.spoilt = true;
    let root = text(&s.env.wait_cluster_ready(SOON).await?["status"]["facadeRoot"]).to_owned();
    let names = ["earlier", "running"].map(|it| format!("{}-{it}", s.database));
    s.env.apply(&set_of(s, &names[0], &TARGETS, (1, 3)).await?).await?;
    ended(s, &names[0], "Succeeded").await?;
    let swap = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    s.env.apply(&set_of(s, &names[1], &TARGETS, (2, 4)).await?).await?;
    swap.reached(1, SOON).await?;
    back_up(s, CONTROL).await?;
    swap.release();
    ended(s, &names[1], "Succeeded").await?;
    drop_and_restore(s, CONTROL).await?;

    // One of these tables has the set's first record.
    let later = TARGETS.map(|target| (target, format!("{}-{target}", s.database)));
    for (target, name) in &later {
        s.env.apply(&set_of(s, name, &[target], (3, 5)).await?).await?;
        let advises =
            |set: &Value| text(&set["status"]["error"]["message"]).contains("docs/operations/restores.md");
        set_is(s, name, "the way on", advises).await?;
    }
    for member in 0..2 {
        s.run_sql("drop-on-clone", member).await?;
    }
    s.run_sh("accept-loss", &[("ROOT", &root)]).await?;
    s.examined().await?;
    for (target, name) in &later {
        ended(s, name, "Succeeded").await?;
        expect("rows", &s.env.cluster.counts(&s.database, target).await?, &vec![5, 5])?;
    }
    Ok(())
}

async fn history_warns(s: &Stage, desk: &Desk) -> Result<bool> {
    let line = format!("publication-operator history {}.{TARGET} -n {} --live 2>&1", s.database, desk.space);
    Ok(s.shell(&line).await?.contains("cannot tell"))
}

// proves: C-15
async fn into_the_table(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    let (table, replicas) = (format!("{}.{TARGET}", s.database), s.env.cluster.members.len());
    // The backup has as many rows as the publication, but other ones.
    if replicas == 1 {
        let columns = "(id UInt64, value String) ENGINE = MergeTree ORDER BY id";
        s.on_first(&format!("CREATE TABLE {table} {columns} AS SELECT number, 'old' FROM numbers(5)"))
            .await?;
    } else {
        s.env.cluster.table_with_rows(&s.database, TARGET, 5, 900).await?;
    }
    let query = rows(5);
    let run = |id| ["--query", query.as_str(), "--invocation-id", id];
    s.on_first(&format!("BACKUP TABLE {table} TO File('{}')", s.database)).await?;
    desk.run(s, &run("today"), 0, "Succeeded").await?;
    let published = s.on_first("SELECT toUInt32(now())").await?;
    eventually(SOON, "the next second", || async {
        Ok(Seen::when(s.on_first("SELECT toUInt32(now())").await? != published, "the same"))
    })
    .await?;

    s.on_first(&format!("OPTIMIZE TABLE {table} FINAL SETTINGS alter_sync = 2")).await?;
    let said = desk.run(s, &run("today"), 0, "nothing was loaded").await?;
    expect(&said, &(said.contains("warning"), history_warns(s, &desk).await?), &(false, false))?;
    s.on_first(&format!("INSERT INTO {table} VALUES (70, 'later')")).await?;
    desk.run(s, &run("today"), 0, "it has 6 rows, and was published with 5").await?;

    s.on_first(&format!("TRUNCATE TABLE {table} SYNC")).await?;
    let restore = format!("RESTORE TABLE {table} FROM File('{}')", s.database);
    s.on_first(&format!("{restore} SETTINGS allow_different_table_def = 1")).await?;
    desk.run(s, &run("today"), 1, "has none of their parts").await?;
    expect("the history warns", &history_warns(s, &desk).await?, &true)?;
    desk.run(s, &run("today-again"), 0, "Succeeded").await?;
    expect("the history warns", &history_warns(s, &desk).await?, &false)?;
    let others = format!("SELECT count() FROM (SELECT id, value FROM {table} EXCEPT {query})");
    s.everywhere_gives(&others, "0").await
}

// proves: H-2
async fn repeated_run(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    back_up(s, &s.database).await?;
    let query = rows(5);
    let run = |id| ["--query", query.as_str(), "--invocation-id", id];
    desk.run(s, &run("today"), 0, "Succeeded").await?;
    let database = s.database.clone();
    drop_and_restore(s, &database).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {database}.{TARGET}")).await?;

    let said = desk.run(s, &run("today"), 1, "is no longer live").await?;
    says(&said, "nothing was loaded")?;
    s.published(3).await?;
    desk.run(s, &run("today-again"), 0, "Succeeded").await?;
    s.published(5).await?;
    let said = desk.run(s, &run("today-again"), 0, "nothing was loaded").await?;
    expect(&said, &said.contains("live"), &false)?;
    // A scheduler may repeat a run that a later one has overtaken.
    desk.run(s, &run("today"), 0, "Its table is no longer live").await.map(drop)
}

// proves: C-15, X-5, X-6
async fn new_keeper(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.platform(|cluster| cluster["spec"]["suspend"] = true.into()).await?;
    let root = text(&s.env.wait_cluster_ready(SOON).await?["status"]["facadeRoot"]).to_owned();
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.cluster.load_rows(&s.database, TARGET, 1, 70).await?;

    // The replication log has its times in the zone of the server that wrote them.
    s.env.cluster.member(0)?.configure("<timezone>Asia/Tokyo</timezone>").await?;
    s.env.zookeeper.empty().await?;
    s.servers_again().await?;
    let is_past = format!(
        "SELECT now() > max(metadata_modification_time) + 8 FROM system.tables WHERE database = '{}'",
        s.database
    );
    eventually(SOON, "the tables are older than the tolerance", || async {
        Ok(Seen::when(s.env.cluster.sql(0, &is_past).await?.trim() == "1", "younger"))
    })
    .await?;
    // In this order, the candidate's nodes are younger than all writes to the target.
    for table in [TARGET, CANDIDATE] {
        for member in 0..2 {
            s.run_sql_with("restore-replica", member, &[(TARGET, table)]).await?;
        }
        s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.{table}", s.database)).await?;
    }
    for member in 0..2 {
        s.run_sql("drop-facade", member).await?;
    }
    s.run_sh("accept-loss", &[("ROOT", &root)]).await?;
    s.examined().await?;
    s.env.wait_cluster_ready(SOON).await?;

    for (allowed, rule) in [("staleCandidates", "X-6"), ("targetWrites", "X-5")] {
        s.platform(|cluster| cluster["spec"][allowed] = "Allow".into()).await?;
        let is_judged =
            |o: &Value| o["status"]["outcome"] == "Succeeded" || o["status"]["error"]["rule"] == rule;
        let status = s.nudged_until("a judgement", SOON, is_judged).await?["status"].take();
        expect("rows of the target", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![4, 4])?;
        let judged = (text(&status["outcome"]), text(&status["error"]["code"]));
        expect("outcome and code", &judged, &("Blocked", "CANDIDATE_INVALID"))?;
        says(text(&status["error"]["message"]), "build a new candidate")?;
    }

    s.platform(|_| {}).await?;
    publish(s, 7, json!({})).await?;
    expect("rows of the target", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![7, 7])
}
