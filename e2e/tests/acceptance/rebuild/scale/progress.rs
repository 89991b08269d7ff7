//! What the status, kubectl and the metrics show of a rebuild.

use crate::rebuild::bed::{LONG, ROWS};
use crate::rebuild::on;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

// proves: Y-2, Y-18
pub async fn is_shown(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    is_refused(s.rebuild(json!({"maxThreads": 0})).await, "spec.maxThreads")?;
    let rebalance = json!({"where": "id > 0", "rebalance": {"distributed": "spread"}});
    is_refused(s.rebuild(rebalance).await, "a rebalance moves every row")?;

    let chunk = s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Insert, "'too late'"))?;
    s.rebuild(
        json!({"where": "id % 4 != 0", "accept": ["LostHistory"], "maxThreads": 2, "cutover": "Manual"}),
    )
    .await?;
    is_refused(s.change_rebuild(json!({"where": "id > 0"})).await, "where is immutable")?;
    chunk.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    while_copying(s).await?;
    chunk.release();
    when_caught_up(s).await?;

    let left_behind = s.on_first("SELECT countIf(id % 4 = 0) FROM {db}.events").await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    let status = s.rebuild_says("Succeeded", "that matches spec.where").await?;
    expect("the rows left behind", &status["rowsLeftBehind"].to_string(), &left_behind)?;
    has_events(s, &["Copying", "CaughtUp", "Switching", "Succeeded"]).await?;
    until_metrics(s, "no series of the rebuild", |metrics| !metrics.contains(&label(s))).await
}

async fn while_copying(s: &Stage) -> Result<()> {
    let copies =
        |status: &Value| status["progress"]["summary"].as_str().is_some_and(|it| it.starts_with("copy "));
    let status = s.rebuild_status(&s.database, "the progress of the copy", copies).await?;
    expect("the rows to read", &status["progress"]["copy"]["rowsTotal"], &json!(ROWS))?;
    expect("the threads", &status["threads"], &json!(2))?;
    expect("the filter", &status["filtered"], &json!(true))?;
    expect("the volume", &status["volumes"][0]["name"], &json!("default"))?;
    let printed = s.env.control_plane.kubectl(["get", "trebuild", "-n", SPACE, s.database.as_str()]).await?;
    expect(&printed, &["PROGRESS", "ETA", " copy "].map(|word| printed.contains(word)), &[true; 3])?;
    has_all_rows_in(s, "publication_rebuild_rows_planned").await
}

async fn when_caught_up(s: &Stage) -> Result<()> {
    let status = s.rebuild_says("", "set spec.cutover to Automatic").await?;
    let (progress, size) = (&status["progress"], &status["size"]);
    for field in ["summary", "secondsLeft", "timeLeft"] {
        expect(field, &progress[field], &Value::Null)?;
    }
    for step in ["copy", "comparison"] {
        let total = progress[step]["rowsTotal"].as_u64().context(step)?;
        expect(step, &progress[step]["rowsDone"], &json!(total))?;
    }
    for field in ["oldBytes", "newBytes", "oldPartitions", "newPartitions"] {
        expect(&format!("{field} in {size}"), &(size[field].as_u64() > Some(0)), &true)?;
    }
    has_all_rows_in(s, "publication_rebuild_rows_done").await
}

fn is_refused(answer: Result<()>, words: &str) -> Result<()> {
    let refusal = answer.err().context(format!("a refusal with {words}"))?.to_string();
    expect(&refusal, &refusal.contains(words), &true)
}

async fn has_events(s: &Stage, reasons: &[&str]) -> Result<()> {
    let about =
        format!("--field-selector=involvedObject.kind=TableRebuild,involvedObject.name={}", s.database);
    let args = ["get", "events", "-n", SPACE, about.as_str(), "-o", "jsonpath={.items[*].reason}"];
    eventually(SOON, "an Event for each phase", || async {
        let found = s.env.control_plane.kubectl(args).await?;
        Ok(Seen::when(reasons.iter().all(|reason| found.contains(*reason)), found))
    })
    .await
}

fn label(s: &Stage) -> String {
    format!("rebuild=\"{SPACE}/{}\"", s.database)
}

async fn has_all_rows_in(s: &Stage, metric: &str) -> Result<()> {
    let line = format!("{metric}{{{},step=\"copy\"}} {ROWS}\n", label(s));
    until_metrics(s, &line, |metrics| metrics.contains(&line)).await
}

async fn until_metrics(s: &Stage, what: &str, test: impl Fn(&str) -> bool + Sync) -> Result<()> {
    eventually(SOON, what, || async {
        let metrics = s.env.operators.first().context("an operator")?.metrics().await?;
        let series = Vec::from_iter(metrics.lines().filter(|line| line.contains("rebuild=")));
        Ok(Seen::when(test(&metrics), series.join("\n")))
    })
    .await
}
