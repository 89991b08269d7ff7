//! When a pause begins, what it reads, and what people are told of it.

use crate::commands::cli::{run, text};
use crate::rebuild::NEW_KEY;
use crate::rebuild::PAUSED;
use crate::rebuild::SEALED;
use crate::rebuild::bed::{LONG, ROWS};
use crate::rebuild::on;
use crate::rebuild::trial::{Table, has_outcome, play_all};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::EVENTS;
use publication_e2e::{Error, Result, paths};
use serde_json::json;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const PAUSING: &str = "MODIFY SETTING max_parts_in_total";
const INSERT: &str = "INSERT INTO {db}.events VALUES (1, 1, 1)";

fn code(answer: &Result<String>) -> Option<i32> {
    if let Err(Error::Sql { code, .. }) = answer { *code } else { None }
}

// proves: Y-4
pub async fn slow_replica(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.rebuild(json!({"cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    let writers = s.writers(&[]).await?;
    let fetches = async |verb, table| {
        s.env.cluster.sql(1, &format!("SYSTEM {verb} FETCHES {}.{table}", s.database)).await
    };
    for table in ["events__pub_new", "events"] {
        fetches("STOP", table).await?;
    }
    writers.all_get_in().await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    for table in ["events__pub_new", "events"] {
        s.rebuild_says("", &format!("which is behind: it has not fetched all parts of {table}\"")).await?;
        let pauses = format!("query_kind = 'Alter' AND query LIKE '%{}%{PAUSING}%'", s.database);
        expect(
            "pauses while a replica is behind",
            &s.env.cluster.member(0)?.logged(&pauses).await?.len(),
            &0,
        )?;
        fetches("START", table).await?;
    }
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    expect("pauses", &status["pauseMilliseconds"].as_array().map(Vec::len), &Some(1))?;
    s.has_every_row(writers, (NEW_KEY, "1")).await
}

// proves: Y-3, Y-4
pub async fn bounded(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let tables = [
        ("daily", "PARTITION BY toDate(at) ORDER BY id", "0"),
        ("deleted", "PARTITION BY toYYYYMM(at) ORDER BY id", "id % 1000 = 7 OR toYYYYMM(at) = 202602"),
        ("expiring", "PARTITION BY user_id ORDER BY id TTL at + INTERVAL 50 YEAR", "0"),
    ];
    let rows = "SELECT number AS id, 1 AS user_id, toDateTime('2026-01-01') + id % 400 * 86400 AS at FROM numbers(100000)";
    let named = tables.into_iter().map(|(name, keys, deleted)| (name.to_owned(), (keys, deleted)));
    play_all(s, named, async |trial, (keys, deleted)| {
        let old = Table { columns: EVENTS, engine: "MergeTree", keys };
        trial.create(old, Table { keys: &keys.replace("BY id", "BY at"), ..old }).await?;
        trial.sql(&format!("INSERT INTO {{table}} SETTINGS max_partitions_per_insert_block = 0 {rows}")).await?;
        if deleted != "0" {
            trial.sql(&format!("DELETE FROM {{table}} WHERE {deleted}")).await?;
        }
        let pausing = Rule::new(Fault::HoldRequest).kind(StatementKind::Update).containing(PAUSED);
        let pausing = s.env.rule(pausing.containing(&trial.target))?;
        trial.start(json!({})).await?;
        trial.change(json!({"cutover": "Automatic"})).await?;
        pausing.reached(1, LONG).await?;
        let late = "SELECT 1, 2, toDateTime('2030-01-01')";
        trial.sql(&format!("INSERT INTO {{table}} {late}")).await?;
        pausing.release();
        has_outcome(&trial.outcome().await?, &["Succeeded"])?;

        trial.sql("SYSTEM FLUSH LOGS").await?;
        let log = format!("FROM system.query_log WHERE type = 'QueryFinish' AND user != 'harness' AND query LIKE '%{{db}}%{}%'", trial.target);
        let first = |text: &str| format!("(SELECT min(event_time_microseconds) {log} AND query LIKE '%{text}%')");
        let work = format!(
            "SELECT count(), sum(read_rows) {log} AND query_kind IN ('Select', 'Insert') \
             AND hasAny(databases, ['{{db}}']) AND event_time_microseconds BETWEEN {} AND {}",
            first(PAUSING),
            first("RESET SETTING max_parts_in_total"),
        );
        let work = trial.sql(&work).await?;
        let is_small = work.split_whitespace().all(|it| (1..12).contains(&it.parse::<u64>().unwrap()));
        expect(&format!("statements and rows read in the pause: {work}"), &is_small, &true)?;
        let sum = "SELECT count(), sum(id), max(at) FROM";
        trial.has_rows(&format!("{sum} {{table}}"), &format!("{sum} ({rows} WHERE NOT ({deleted}) UNION ALL {late})")).await
    })
    .await
}

/// The operator dies with the first statement of its pause, and a client does not retry.
// proves: Y-4, Y-7, Y-9
pub async fn shown_and_reported(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let pausing = s.env.proxy(0)?.rule(on(s, Fault::HoldAnswer, StatementKind::Alter, PAUSING));
    s.rebuild(json!({})).await?;
    pausing.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.env.operator(0)?.kill9().await?;
    pausing.release();
    let status = s.rebuild_says("", "rebuild events --lift").await?;
    expect("the phase", &status["phase"], &json!("Switching"))?;
    for settings in ["async_insert = 0", "async_insert = 0", "async_insert = 1, wait_for_async_insert = 1"] {
        let answer = s.on_first(&INSERT.replace("VALUES", &format!("SETTINGS {settings} VALUES"))).await;
        expect(settings, &code(&answer), &Some(252))?;
    }

    let (database, kubeconfig) = (s.database.clone(), s.env.control_plane.kubeconfig().to_owned());
    let args = ["rebuild", "events", "-n", SPACE, "--database", &database];
    let mut command = Command::new(paths::operator()?);
    command.args(args).args(["--timeout", "2m"]).env("KUBECONFIG", &kubeconfig).stderr(Stdio::piped());
    let mut following = command.kill_on_drop(true).spawn().context("start the command")?;
    let mut lines = BufReader::new(following.stderr.take().unwrap()).lines();
    while !lines.next_line().await.ok().flatten().context("the advice to lift")?.ends_with("--lift") {}
    drop(following);

    s.env.operator(0)?.restart().await?;
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    expect("refused inserts", &status["refusedInserts"], &json!({"harness": 3}))?;
    let said = text(&run(&kubeconfig, &args, "").await?);
    expect(&said, &said.contains("Refused inserts: 3 of user harness"), &true)?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await
}

// proves: Y-7
pub async fn terminated(s: &mut Stage) -> Result<()> {
    for (kind, text) in [(StatementKind::Update, SEALED), (StatementKind::Exchange, "")] {
        s.fresh_database().await?;
        s.allow_rebuilds(|_| {}).await?;
        s.events().await?;
        let held = s.env.rule(on(s, Fault::HoldAnswer, kind, text))?;
        s.rebuild(json!({"maxPauseSeconds": 600})).await?;
        held.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
        s.env.operator(0)?.process().term()?;
        if kind == StatementKind::Exchange {
            held.release();
        }
        expect("the exit code", &s.env.operator(0)?.process().wait_exit(SOON * 2).await?, &0)?;
        for member in 0..2 {
            s.env
                .cluster
                .sql(member, &format!("INSERT INTO {}.events VALUES (1, 1, {member})", s.database))
                .await?;
        }
        s.env.operator(0)?.restart().await?;
        s.rebuild_is("outcome", "Succeeded").await?;
        s.everywhere_gives("SELECT count() FROM {db}.events", &(ROWS + 2).to_string()).await?;
    }
    Ok(())
}

/// An asynchronous insert waits in the server's queue from the pause until after the switch.
// proves: Y-9
pub async fn queued_insert(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(json!({})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    let waited = "SETTINGS async_insert = 1, async_insert_use_adaptive_busy_timeout = 0, async_insert_busy_timeout_ms = 100000 VALUES";
    let queued = INSERT.replace("VALUES", waited);
    let (answer, switched) = tokio::join!(s.on_first(&queued), async {
        s.everywhere_gives("SELECT count() FROM system.asynchronous_inserts", "1").await?;
        exchange.release();
        s.rebuild_status(&s.database, "the end of the pause", |status| {
            status["pauseMilliseconds"].is_array()
        })
        .await?;
        s.on_first("SYSTEM FLUSH ASYNC INSERT QUEUE").await
    });
    switched?;
    // 24.8 finds the old table by its UUID, and that is still paused.
    expect("the error", &code(&answer), &Some(if s.lane == Lane::V24_8 { 252 } else { 741 }))?;
    s.on_first(INSERT).await?;
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    expect("refused inserts", &status["refusedInserts"], &json!({"harness": 1}))?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &(ROWS + 1).to_string()).await
}

const UNWAITED: &str = "INSERT INTO {db}.events SETTINGS async_insert = 1, wait_for_async_insert = 0, \
    async_insert_use_adaptive_busy_timeout = 0, async_insert_busy_timeout_ms = 100000 VALUES (1, 1, 1)";
const FLUSH: &str = "SYSTEM FLUSH ASYNC INSERT QUEUE";

/// The rebuild has switched the table, and names the client whose row is missing.
async fn has_lost_an_insert(s: &Stage, table: &str) -> Result<()> {
    let client = format!("of user harness into {}.{table}", s.database);
    s.rebuild_says("Failed", &client).await?;
    let output = s.run_rebuild(&["events"]).await?;
    let said = text(&output);
    let is_told =
        ["has its new definition", "their rows are lost", &client].map(|words| said.contains(words));
    expect(&said, &(output.status.code(), is_told), &(Some(1), [true; 3]))?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await
}

/// The first insert of a client that gets no errors meets the pause, so no survey has seen that client.
// proves: Y-9
pub async fn first_insert_is_lost(s: &mut Stage) -> Result<()> {
    let through_a_view = "INSERT INTO {db}.nothing SETTINGS materialized_views_ignore_errors = 1, log_profile_events = 1 VALUES (1, 1, 1)";
    for (insert, table, is_accepted) in
        [(UNWAITED, "events", false), (through_a_view, "nothing", false), (UNWAITED, "events", true)]
    {
        s.fresh_database().await?;
        s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"]))
            .await?;
        s.events().await?;
        s.create("TABLE", "nothing", &format!("({EVENTS}) ENGINE = Null")).await?;
        s.create("MATERIALIZED VIEW", "feed", "TO {db}.events AS SELECT * FROM {db}.nothing").await?;
        let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
        s.rebuild(json!({"accept": is_accepted.then_some(["LostInserts"])})).await?;
        exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
        s.on_first(insert).await?;
        s.on_first(FLUSH).await?;
        exchange.release();
        if is_accepted {
            let status = s.rebuild_is("outcome", "Succeeded").await?;
            expect("refused inserts", &status["refusedInserts"], &json!({"harness": 1}))?;
        } else {
            has_lost_an_insert(s, table).await?;
        }
    }
    Ok(())
}

/// Such an insert is still in the server's queue after the switch, and the operator dies before it is flushed.
// proves: Y-8, Y-9
pub async fn queued_insert_is_lost(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(json!({})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first(UNWAITED).await?;
    exchange.release();
    s.rebuild_says("", "auditing the old table").await?;
    s.env.operator(0)?.kill9().await?;
    s.on_first(FLUSH).await?;
    s.env.operator(0)?.restart().await?;
    has_lost_an_insert(s, "events").await
}
