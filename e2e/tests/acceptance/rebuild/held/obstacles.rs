//! What keeps the operator from holding writers, and how it says so.

use super::{
    CLOSE, DIRECT, FOREGROUND, UNWAITED, WORKLOAD, delay, hold_in, is_restored, platform_command, start,
    switched, undisturbed, writers,
};
use crate::rebuild::SEALED;
use crate::rebuild::bed::{LONG, USER};
use crate::rebuild::trial::stops_with;
use crate::stage::{Stage, expect};
use futures::future::join_all;
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use serde_json::{Value, json};

const QUEUED_FOREGROUND: &[(&str, &str)] =
    &[WORKLOAD, UNWAITED[1], UNWAITED[2], UNWAITED[3], UNWAITED[4], FOREGROUND[2]];

/// Both the rebuild and `doctor` say these words.
async fn is_refused(s: &Stage, words: &str) -> Result<()> {
    s.wake_rebuild(&s.database).await?;
    s.rebuild_says("Blocked", words).await?;
    let doctor = platform_command(s, "doctor").await?;
    expect(&doctor, &Vec::from_iter(doctor.split_whitespace()).join(" ").contains(words), &true)
}

// proves: Y-17, Y-9
pub async fn refusals(s: &mut Stage) -> Result<()> {
    // This writer is outside the workload.
    undisturbed(s, writers(s, &[("events", &UNWAITED[1..])]).await?, &["events"]).await?;
    start(s, json!({})).await?;
    stops_with(
        &s.rebuild_says("Blocked", "add LostInserts").await?,
        "Blocked",
        "Put this writer into the workload",
    )?;
    for user in [PUBLISHER, USER] {
        s.on_first(&format!("ALTER USER {user} MODIFY SETTING workload = 'writers'")).await?;
        is_refused(s, "would hold the operator's own queries").await?;
        s.on_first(&format!("ALTER USER {user} DROP SETTING workload")).await?;
        s.wake_rebuild(&s.database).await?;
        s.rebuild_says("Blocked", "add LostInserts").await?;
    }
    s.on_first(&format!("REVOKE DROP WORKLOAD ON *.* FROM {PUBLISHER}")).await?;
    is_refused(s, "lacks DROP WORKLOAD").await?;
    s.on_first("CREATE WORKLOAD IF NOT EXISTS unlimited IN all_queries").await?;
    for (workload, words) in [
        ("absent", "does not exist"),
        ("all_queries", "has other workloads"),
        ("unlimited", "needs one value each"),
    ] {
        hold_in(s, workload).await?;
        is_refused(s, words).await?;
    }
    s.allow_rebuilds(|_| {}).await?;
    let status = s.rebuild_says("Blocked", "add LostInserts").await?;
    stops_with(&status, "Blocked", "turns that on with holdWriters")?;
    expect("pauses", &status["pauseMilliseconds"], &Value::Null)?;
    s.cancel_rebuild().await
}

/// The wait counts against `max_execution_time`, also for the writers of other tables.
// proves: Y-17, Y-9
pub async fn time_limits(s: &mut Stage) -> Result<()> {
    // The query log would block the rebuilds of later cases.
    s.spoilt = true;
    s.merge_tree("other", "id UInt64", "", "ORDER BY id").await?;
    let limited = "SETTINGS workload = 'writers', max_execution_time = 30";
    s.on_first(&format!("INSERT INTO {{db}}.events {limited} VALUES (1, 1, 1)")).await?;
    s.on_first(&format!("INSERT INTO {{db}}.other {limited}, timeout_overflow_mode = 'break' VALUES (1)"))
        .await?;
    start(s, json!({})).await?;
    let status = s.rebuild_says("Blocked", "add LostInserts").await?;
    stops_with(&status, "Blocked", "timeout_overflow_mode")?;
    let shown = status["writers"].to_string();
    expect(&shown, &shown.contains("fails if that takes longer than its max_execution_time"), &true)?;
    s.cancel_rebuild().await
}

async fn is_running(s: &Stage, query_id: &str) -> Result<()> {
    let found = format!(
        "SELECT count() FROM clusterAllReplicas(main, system.processes) WHERE query_id = '{query_id}'"
    );
    s.everywhere_gives(&found, "1").await
}

// proves: Y-17
pub async fn long_query(s: &mut Stage) -> Result<()> {
    let endless = "SELECT sum(sleepEachRow(0.2)) FROM numbers(1500) SETTINGS max_block_size = 1";
    gives_way_to(s, endless, "a query of user harness keeps the workload writers busy").await?;
    let insert = format!("INSERT INTO FUNCTION null('sum UInt64') {endless}");
    gives_way_to(s, &insert, "a query of user harness with distributed_foreground_insert = 1 keeps").await
}

/// The query begins just before the workload closes.
async fn gives_way_to(s: &Stage, endless: &str, words: &str) -> Result<()> {
    let (writers, closing) =
        (writers(s, &[("events", DIRECT), ("events", UNWAITED)]).await?, delay(s, CLOSE)?);
    start(s, json!({"maxPauseSeconds": 15})).await?;
    closing.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    let settings = [FOREGROUND, &[("query_id", "report")]].concat();
    let query = s.env.cluster.member(0)?.sql_with(endless, &settings);
    let meanwhile = async {
        is_running(s, "report").await?;
        closing.release();
        s.rebuild_says("", words).await?;
        is_restored(s).await?;
        writers.all_get_in().await?;
        is_running(s, "report").await?;
        s.on_first("KILL QUERY WHERE query_id = 'report' SYNC").await
    };
    tokio::join!(query, meanwhile).1?;
    switched(s).await?;
    undisturbed(s, writers, &["events"]).await
}

/// An insert has its slot on one shard, and asks for one on the other when that is closed.
// proves: Y-17
pub async fn foreground(s: &mut Stage) -> Result<()> {
    s.create("TABLE", "spread", "AS {db}.events ENGINE = Distributed(main, {db}, events, id)").await?;
    let closing = delay(s, CLOSE)?;
    start(s, json!({})).await?;
    closing.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    let closed = format!(
        "SELECT count() FROM clusterAllReplicas(main, system.workloads) WHERE position(create_query, '{CLOSE}') > 0"
    );
    s.everywhere_gives(&closed, "1").await?;
    let first_is_closed = s.on_first("SELECT create_query FROM system.workloads").await?.contains(CLOSE);
    let (open, closed) = (usize::from(first_is_closed), usize::from(!first_is_closed));
    s.env.cluster.member(closed)?.sql_with("SELECT 'the last admission'", DIRECT).await?;
    let insert = format!("INSERT INTO {}.spread VALUES (0, 1, 1), (1, 1, 1)", s.database);
    let settings = [FOREGROUND, &[("query_id", "both")]].concat();
    let meanwhile = async {
        is_running(s, "both").await?;
        closing.release();
        switched(s).await
    };
    let (_, status) = tokio::try_join!(s.env.cluster.member(open)?.sql_with(&insert, &settings), meanwhile)?;
    expect("pauses", &status["pauseMilliseconds"].as_array().map(Vec::len), &Some(1))?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "1").await?;

    // The flush of these inserts waits for the other shard too.
    let writers = writers(s, &[("spread", QUEUED_FOREGROUND), ("spread", QUEUED_FOREGROUND)]).await?;
    start(s, json!({"maxPauseSeconds": 15})).await?;
    let names_it = |it: &Value| it["error"]["message"].to_string().contains("distributed_foreground_insert");
    // A closing can find both queues empty, and then the switch succeeds.
    let status = s
        .rebuild_status(&s.database, "the setting", |it| names_it(it) || it["outcome"] == "Succeeded")
        .await?;
    println!("with queued foreground inserts: {}", status["conditions"][0]["message"]);
    s.cancel_rebuild().await?;
    undisturbed(s, writers, &["events"]).await
}

/// All waiting inserts start at once when the workload opens.
// proves: Y-17
pub async fn query_limit(s: &mut Stage) -> Result<()> {
    let server = s.env.cluster.member(0)?;
    let insert = async |id: u32| {
        let statement = format!("INSERT INTO {}.events SELECT {id}, 1, 1 WHERE NOT sleep(2)", s.database);
        server.sql_with(&statement, &[WORKLOAD, ("max_concurrent_queries_for_user", "4")]).await
    };
    insert(0).await?;
    let sealed = delay(s, SEALED)?;
    start(s, json!({})).await?;
    sealed.reached(1, LONG).await?;
    let switch = async {
        s.everywhere_gives("SELECT sum(queue_length) >= 12 FROM system.scheduler", "1").await?;
        sealed.release();
        switched(s).await
    };
    let (answers, status) = futures::join!(join_all((1..=12).map(insert)), switch);
    let (status, refused) = (status?, answers.iter().filter(|it| it.is_err()).count());
    let shown = status["writers"].to_string();
    expect(
        &shown,
        &(shown.contains("error 202"), shown.contains("no error"), refused > 0),
        &(true, false, true),
    )?;
    expect("the refused inserts", &status["refusedInserts"], &json!({"harness": refused}))?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &(13 - refused).to_string()).await
}
