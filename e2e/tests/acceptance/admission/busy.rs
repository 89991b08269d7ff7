//! N-1 to N-5: publishing while the servers merge, load and serve.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{COLUMNS, Client};
use publication_e2e::error::Context;
use publication_e2e::manifests::{Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Hook, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::future::ready;
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("busy_candidate_with_only_merges_queued", 2, |s| Box::pin(only_merges(s))),
    case("busy_candidate_with_other_work_queued", 2, |s| Box::pin(other_work(s))),
    case("busy_slow_insert_into_the_candidate", 2, |s| Box::pin(slow_insert(s))),
    case("busy_insert_begins_after_admission", 2, |s| Box::pin(late_insert(s))).by_default(),
    case("busy_rows_on_their_way_to_the_candidate", 2, |s| Box::pin(waiting_rows(s))),
    case("busy_inserts_through_other_tables", 2, |s| Box::pin(indirect_inserts(s))),
    case("busy_writers_to_the_target_are_a_warning", 2, |s| Box::pin(target_writers(s))).dropping(),
    case("busy_ten_inserts_a_second_into_the_target", 2, |s| Box::pin(steady_inserts(s))),
    case("busy_cleanup_names_a_read_only_replica", 2, |s| Box::pin(read_only_replica(s))),
    case("busy_plain_view_of_the_target", 2, |s| Box::pin(plain_view(s))),
];

const CANDIDATE: &str = "orders__pub_1";
/// A row value in every load. Nothing that the operator shows may contain it.
const PRIVATE: &str = "private-value";
/// Exit codes of `plan`.
const ADMISSIBLE: i32 = 0;
const BLOCKED: i32 = 1;
const WAITING: i32 = 2;

/// Runs statements on the second member, in the case's database.
async fn on_second(s: &Stage, statements: &[&str]) -> Result<()> {
    for statement in statements {
        let statement =
            statement.replace("{db}", &s.database).replace("{cluster}", &s.env.cluster.spec.cluster);
        s.env.cluster.member(1)?.sql_with(&statement, &[("database", &s.database)]).await?;
    }
    Ok(())
}

async fn until_true(member: &Client, query: &str) -> Result<()> {
    eventually(SOON, query, || async { Ok(Seen::when(member.sql(query).await?.trim() == "1", "false")) })
        .await
}

/// Starts an INSERT on the second member that writes no row and runs until `end_load`.
async fn begin_load(s: &Stage, insert: &str) -> Result<()> {
    let member = s.env.cluster.member(1)?;
    let (client, database) = (member.client(), s.database.clone());
    let insert = format!("{insert} SELECT number, '{PRIVATE}' FROM numbers(6000) WHERE sleepEachRow(0.1)");
    tokio::spawn(async move {
        let settings = [("database", database.as_str()), ("query_id", "load-1"), ("max_block_size", "1")];
        client.sql_with(&insert, &settings).await
    });
    until_true(member, "SELECT count() FROM system.processes WHERE query_id = 'load-1'").await
}

async fn end_load(s: &Stage) -> Result<()> {
    on_second(s, &["KILL QUERY WHERE query_id = 'load-1' SYNC"]).await
}

/// One row that stays in the member's queue until it is flushed.
async fn insert_asynchronously(member: &Client, table: &str) -> Result<()> {
    let settings = [
        ("query_id", "async-1"),
        ("async_insert", "1"),
        ("wait_for_async_insert", "0"),
        ("async_insert_use_adaptive_busy_timeout", "0"),
        ("async_insert_busy_timeout_ms", "600000"),
    ];
    member.sql_with(&format!("INSERT INTO {table} VALUES (7, '{PRIVATE}')"), &settings).await.map(drop)
}

fn at_least_one_row(s: &Stage) -> Publication {
    Publication { rows: json!({"min": 1}), ..s.publication(0) }
}

pub fn says(text: &str, parts: &[&str]) -> Result<()> {
    expect(&format!("a row value in {text}"), &text.contains(PRIVATE), &false)?;
    let missing = parts.iter().find(|part| !text.contains(**part));
    missing.map_or(Ok(()), |part| Err(Error::other(*part, format!("is not in {text}"))))
}

async fn plan_says(s: &Stage, code: i32, parts: &[&str]) -> Result<()> {
    let (manifest, args) = (at_least_one_row(s).manifest().to_string(), ["plan", "-f", "-", "-o", "json"]);
    let output = run_until(s.env.control_plane.kubeconfig(), &args, &manifest, code).await?;
    expect(&format!("exit code of\n{}", text(&output)), &output.status.code(), &Some(code))?;
    says(&text(&output), parts)
}

/// Waits until the status has this error, about the second member.
pub async fn held_by(s: &Stage, code: &str, part: &str) -> Result<()> {
    let found = |object: &Value| {
        let error = &object["status"]["error"];
        (error["code"] == code && error["message"].as_str()?.contains(part)).then(|| error.to_string())
    };
    says(&s.wait(&s.publication(0).name, part, found).await?, &[&s.member_name(1)])
}

pub async fn succeeded(s: &Stage) -> Result<Value> {
    let object = s.env.wait_outcome(SPACE, &s.publication(0).name, "Succeeded", SOON).await?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &1)?;
    Ok(object)
}

/// The second member's replication queue has an entry of this type for the table.
async fn queued(s: &Stage, table: &str, entry: &str) -> Result<()> {
    let of = format!("database = '{}' AND table = '{table}' AND type = '{entry}'", s.database);
    let query = format!("SELECT count() > 0 FROM system.replication_queue WHERE {of}");
    until_true(s.env.cluster.member(1)?, &query).await
}

// proves: N-1
async fn only_merges(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM STOP MERGES {}.{CANDIDATE}", s.database)).await?;
    on_second(s, &["OPTIMIZE TABLE orders__pub_1 FINAL SETTINGS alter_sync = 0"]).await?;
    queued(s, CANDIDATE, "MERGE_PARTS").await?;
    s.env.publish(&s.publication(5)).await?;
    succeeded(s).await?;
    queued(s, "orders", "MERGE_PARTS").await?;
    s.published(5).await
}

// proves: N-1
async fn other_work(s: &mut Stage) -> Result<()> {
    for (entry, statement) in [
        ("GET_PART", "INSERT INTO orders__pub_1 VALUES (1, 'a')"),
        ("DROP_RANGE", "ALTER TABLE orders__pub_1 DROP PARTITION tuple()"),
        ("ALTER_METADATA", "ALTER TABLE orders__pub_1 ADD COLUMN note String"),
        ("MUTATE_PART", "ALTER TABLE orders__pub_1 UPDATE value = 'b' WHERE 1"),
    ] {
        s.fresh_database().await?;
        s.tables(false, 5).await?;
        let stop = format!("SYSTEM STOP REPLICATION QUEUES {}.{CANDIDATE}", s.database);
        s.env.cluster.sql_everywhere(&stop).await?;
        s.env
            .cluster
            .member(0)?
            .sql_with(statement, &[("database", &s.database), ("alter_sync", "0"), ("mutations_sync", "0")])
            .await?;
        queued(s, CANDIDATE, entry).await?;
        plan_says(s, WAITING, &["CANDIDATE_NOT_CONVERGED", "candidate: queue_size = 1"]).await?;
    }
    Ok(())
}

/// The candidate is in sync and meets `rows`, so only the running statement tells that more is to come.
// proves: N-2
async fn slow_insert(s: &mut Stage) -> Result<()> {
    s.tables(true, 40).await?;
    begin_load(s, &format!("/* {} isn't short */ insert into \"{CANDIDATE}\"", "x".repeat(5_000))).await?;
    s.env.publish(&at_least_one_row(s)).await?;
    let writer = format!("query load-1 of user {}", s.env.cluster.member(1)?.login().0);
    held_by(s, "CANDIDATE_NOT_CONVERGED", &writer).await?;
    s.env.cluster.load_rows(&s.database, CANDIDATE, 60, 1_000).await?;
    expect("EXCHANGE entries during the load", &s.entries("EXCHANGE").await?, &0)?;
    end_load(s).await?;
    succeeded(s).await?;
    s.published(100).await
}

// proves: N-2, D-1
async fn late_insert(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let (member, table) = (s.env.cluster.member(1)?.client(), format!("{}.{CANDIDATE}", s.database));
    let hook = Hook::new(move |_| {
        let (member, table) = (member.clone(), table.clone());
        async move { insert_asynchronously(&member, &table).await.map(|()| ready(Ok(()))) }
    });
    s.env.rule(Rule::new(Fault::Around(hook)).mutations().containing("'PREPARED'"))?;
    s.env.publish(&at_least_one_row(s)).await?;
    held_by(s, "CANDIDATE_NOT_CONVERGED", "pending asynchronous insert async-1").await?;
    expect("EXCHANGE entries before the flush", &s.entries("EXCHANGE").await?, &0)?;
    on_second(s, &["SYSTEM FLUSH ASYNC INSERT QUEUE"]).await?;
    succeeded(s).await?;
    s.published(6).await
}

// proves: N-2
async fn waiting_rows(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let setup = [
        "CREATE TABLE spread AS orders ENGINE = Distributed('{cluster}', {db}, orders__pub_1)",
        "CREATE TABLE buffer AS orders ENGINE = Buffer({db}, orders__pub_1, 1, 900, 900, 900, 900, 900000, 900000)",
        "SYSTEM STOP DISTRIBUTED SENDS {db}.spread",
        "INSERT INTO buffer VALUES (1, 'a')",
    ];
    on_second(s, &setup).await?;
    s.env.publish(&at_least_one_row(s)).await?;
    held_by(s, "CANDIDATE_NOT_CONVERGED", &format!("rows waiting in {}.buffer", s.database)).await?;
    on_second(
        s,
        &[
            "INSERT INTO spread SETTINGS prefer_localhost_replica = 0 VALUES (2, 'b')",
            "OPTIMIZE TABLE buffer",
        ],
    )
    .await?;
    held_by(s, "CANDIDATE_NOT_CONVERGED", &format!("rows waiting in {}.spread", s.database)).await?;
    expect("EXCHANGE entries while rows wait", &s.entries("EXCHANGE").await?, &0)?;
    on_second(s, &["SYSTEM START DISTRIBUTED SENDS {db}.spread", "SYSTEM FLUSH DISTRIBUTED {db}.spread"])
        .await?;
    succeeded(s).await?;
    on_second(s, &["DROP TABLE spread", "DROP TABLE buffer"]).await?;
    s.published(7).await
}

// proves: N-2
async fn indirect_inserts(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let call = format!("cluster('{}', '{}', '{CANDIDATE}')", s.env.cluster.spec.cluster, s.database);
    let setup = [
        "CREATE TABLE inbox AS orders ENGINE = Null",
        "CREATE TABLE unrelated AS inbox",
        "CREATE TABLE spread AS orders ENGINE = Distributed('{cluster}', {db}, orders__pub_1)",
        "CREATE MATERIALIZED VIEW `filler (1)` TO spread AS SELECT * FROM inbox",
        &format!("CREATE TABLE far ({COLUMNS}) AS {call}"),
    ];
    on_second(s, &setup).await?;
    for (into, code, named) in [
        ("inbox", WAITING, format!("through {}.inbox", s.database)),
        ("far", WAITING, format!("through {}.far", s.database)),
        (&format!("FUNCTION {call}"), WAITING, "still being written by query load-1".to_owned()),
        ("unrelated", ADMISSIBLE, "EXCHANGE TABLES".to_owned()),
    ] {
        begin_load(s, &format!("INSERT INTO {into}")).await?;
        plan_says(s, code, &[&named]).await?;
        end_load(s).await?;
    }
    Ok(())
}

/// They are waited for, unless the platform allows their rows to be dropped.
// proves: N-3
async fn target_writers(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    insert_asynchronously(s.env.cluster.member(0)?, &format!("{}.orders", s.database)).await?;
    begin_load(s, "INSERT INTO orders").await?;
    let warned =
        ["target: written by pending asynchronous insert async-1", "target: written by query load-1"];
    plan_says(s, WAITING, &warned).await?;
    s.platform(|cluster| cluster["spec"]["targetWrites"] = "Allow".into()).await?;
    plan_says(s, ADMISSIBLE, &warned).await?;
    // The warning must outlive the reconcile that found it.
    s.env.pause_before(StatementKind::Drop, 0)?;
    s.env.publish(&s.publication(5)).await?;
    let dropping = |object: &Value| {
        let message = condition(object, "Ready")?["message"].as_str()?;
        (object["status"]["phase"] == "DropPending").then(|| message.to_owned())
    };
    let message = s.wait(&s.publication(5).name, "DropPending", dropping).await?;
    expect("a waiting cleanup has no message", &message.is_empty(), &false)?;
    s.env.cluster.member(0)?.ddl_resume().await?;
    let object = succeeded(s).await?;
    says(&condition(&object, "Admitted").context("the condition Admitted")?.to_string(), &warned)?;
    end_load(s).await?;
    s.published(5).await?;
    s.env.cluster.sql(0, "SYSTEM FLUSH ASYNC INSERT QUEUE").await.map(drop)
}

/// Ends only with an error. It begins after the first member's swap, so that no row reaches the old table.
async fn keep_inserting(s: &Stage) -> Result<()> {
    let swapped = format!("SELECT count() >= 5 FROM {}.orders", s.database);
    until_true(s.env.cluster.member(0)?, &swapped).await?;
    let mut pace = tokio::time::interval(Duration::from_millis(100));
    loop {
        pace.tick().await;
        s.env.cluster.insert_on(0, &s.database, "orders", 1, 0).await?;
    }
}

/// The second member fetches nothing, so the new table's queue is certain not to be empty when cleanup looks at it.
// proves: N-4
async fn steady_inserts(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    on_second(s, &["SYSTEM STOP FETCHES {db}.orders__pub_1"]).await?;
    let (member, insert) =
        (s.env.cluster.member(0)?.client(), format!("INSERT INTO {}.orders VALUES (1, 'a')", s.database));
    let hook = Hook::new(move |_| {
        let (member, insert) = (member.clone(), insert.clone());
        ready(Ok(async move { member.sql(&insert).await.map(drop) }))
    });
    s.env.rule(Rule::new(Fault::Around(hook)).kind(StatementKind::Exchange))?;
    s.env.publish(&s.publication(5)).await?;
    tokio::select! {
        failure = keep_inserting(s) => return failure,
        object = succeeded(s) => object?,
    };
    queued(s, "orders", "GET_PART").await?;
    s.executed_one_swap().await
}

// proves: N-4
async fn read_only_replica(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.pause_before(StatementKind::Exchange, 0)?;
    s.env.publish(&s.publication(5)).await?;
    until_true(s.env.cluster.member(1)?, &format!("SELECT count() = 5 FROM {}.orders", s.database)).await?;
    s.env.operator(0)?.process().stop().await?;
    s.env.cluster.member(0)?.ddl_resume().await?;
    until_true(s.env.cluster.member(0)?, &format!("SELECT count() = 5 FROM {}.orders", s.database)).await?;
    s.env.cluster.make_read_only(1, &s.database, "orders").await?;
    s.env.operator(0)?.process().cont()?;
    held_by(s, "CLEANUP_BLOCKED", "is_readonly = 1").await?;
    expect("rows of the old table", &s.env.cluster.counts(&s.database, CANDIDATE).await?, &vec![3, 3])?;
    s.env.cluster.restore_replica(1, &s.database, "orders").await?;
    succeeded(s).await?;
    s.published(5).await
}

// proves: N-5
async fn plain_view(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let add =
        |table: &str| format!("ALTER TABLE {table} ADD COLUMN price Decimal(9, 2) SETTINGS alter_sync = 2");
    on_second(s, &[&add("orders")]).await?;
    s.env
        .cluster
        .sql_everywhere(&format!("CREATE VIEW {0}.report AS SELECT * FROM {0}.orders", s.database))
        .await?;
    plan_says(s, BLOCKED, &["DEPENDENTS_PRESENT", "the candidate drops or changes column price"]).await?;
    on_second(s, &[&add(CANDIDATE)]).await?;
    s.env.publish(&s.publication(5)).await?;
    succeeded(s).await?;
    expect("rows of the view", &s.env.cluster.counts(&s.database, "report").await?, &vec![5, 5])
}
