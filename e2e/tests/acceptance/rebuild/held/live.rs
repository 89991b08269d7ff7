//! Switches under writers that must never get an error.

use super::clients::Clients;
use super::{
    DIRECT, FOREGROUND, QUEUED, UNWAITED, WAITED, are_waiting, delay, start, switched, undisturbed, writers,
};
use crate::rebuild::SEALED;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{Table, Trial, has_outcome, warns_of};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::kafka::Kafka;
use publication_e2e::writers::EVENTS;
use serde_json::{Value, json};

/// The pause lasts until writers wait on every server.
async fn slow_switch(s: &Stage, spec: Value) -> Result<Value> {
    let sealed = delay(s, SEALED)?;
    start(s, spec).await?;
    s.rebuild_status(&s.database, "a closed workload", |it| it["closedWorkload"] == "writers").await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    are_waiting(s).await?;
    sealed.release();
    let status = switched(s).await?;
    expect("the closed workload at the end", &status["closedWorkload"], &Value::Null)?;
    warns_of(&status, &["all queries of the workload writers wait"])?;
    Ok(status)
}

/// `HELD_SWITCHES` is the number of further switches.
async fn more_switches(s: &Stage) -> Result<()> {
    for number in 1..=std::env::var("HELD_SWITCHES").map_or(1, |it| it.parse().unwrap()) {
        start(s, json!({})).await?;
        let status = switched(s).await?;
        expect("refused inserts", &status["refusedInserts"], &Value::Null)?;
        println!("switch {number}: pauses of {} ms", status["pauseMilliseconds"]);
    }
    Ok(())
}

// proves: Y-17
pub async fn every_kind(s: &mut Stage) -> Result<()> {
    s.inlets().await?;
    let ways = [
        ("events", UNWAITED),
        ("events", WAITED),
        ("spread", QUEUED),
        ("buffered", DIRECT),
        ("nothing", DIRECT),
        ("stored", UNWAITED),
    ];
    let (clients, writers) = (Clients::start(s).await?, writers(s, &ways).await?);
    let shown = slow_switch(s, json!({})).await?["writers"].to_string();
    // Each of the five tables has a line, and so has each Python client.
    expect(&format!("waiting writers in {shown}"), &shown.matches("waits during the switch").count(), &7)?;
    more_switches(s).await?;
    clients.undisturbed(s, &["events", "seen"]).await?;
    undisturbed(s, writers, &["events", "seen"]).await
}

/// These switches are cheap, so that `HELD_SWITCHES` can be large.
// proves: Y-17
pub async fn on_one_server(s: &mut Stage) -> Result<()> {
    s.merge_tree("seen", "id UInt64", "", "ORDER BY id").await?;
    s.create("MATERIALIZED VIEW", "reader", "TO {db}.seen AS SELECT id FROM {db}.events").await?;
    let (clients, writers) =
        (Clients::start(s).await?, writers(s, &[("events", UNWAITED), ("events", WAITED)]).await?);
    more_switches(s).await?;
    clients.undisturbed(s, &["events", "seen"]).await?;
    undisturbed(s, writers, &["events", "seen"]).await
}

/// One rebuild surveys a workload that the other has closed. It must neither open it, nor take that rate for its own.
// proves: Y-17
pub async fn two_rebuilds(s: &mut Stage) -> Result<()> {
    let (other, table) =
        (Trial::new(s, "other"), Table { columns: EVENTS, engine: "MergeTree", keys: "ORDER BY id" });
    other.create(table, Table { keys: "ORDER BY at", ..table }).await?;
    other.start(json!({})).await?;
    other.caught_up().await?;
    let (writers, sealed) =
        (writers(s, &[("events", UNWAITED), ("events", DIRECT)]).await?, delay(s, SEALED)?);
    start(s, json!({})).await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    other.change(json!({"cutover": "Automatic"})).await?;
    other
        .watch("its wait", |it| it["error"].to_string().contains("waiting for the pause of rebuild"))
        .await?;
    are_waiting(s).await?;
    sealed.release();
    has_outcome(&other.outcome().await?, &["Succeeded"])?;
    switched(s).await?;
    undisturbed(s, writers, &["events"]).await
}

/// Without the workload, three of these writers would need `RepeatedInserts`, and one `LostInserts`.
// proves: Y-17, Y-14
pub async fn on_shards(s: &mut Stage) -> Result<()> {
    s.grant_besides("--rebalance").await?;
    s.merge_tree("seen", "id UInt64", "", "ORDER BY id").await?;
    s.create("MATERIALIZED VIEW", "reader", "TO {db}.seen AS SELECT id FROM {db}.events").await?;
    s.create("TABLE", "spread", "AS {db}.events ENGINE = Distributed(main, {db}, events, id) SETTINGS background_insert_max_sleep_time_ms = 1000").await?;
    s.on_first("INSERT INTO {db}.events SETTINGS workload = 'writers' SELECT number, 1, 1 FROM numbers(100)")
        .await?;
    let writers =
        writers(s, &[FOREGROUND, FOREGROUND, DIRECT, QUEUED, UNWAITED].map(|it| ("spread", it))).await?;
    more_switches(s).await?;
    slow_switch(s, json!({"rebalance": {"distributed": "spread"}, "accept": ["MixedReads"]})).await?;
    undisturbed(s, writers, &["events", "seen"]).await?;
    let placed =
        "SELECT countIf(id < 100), countIf(id % 2 + 1 != toUInt8(getMacro('shard'))) FROM {db}.events";
    s.everywhere_gives(placed, "50\t0").await
}

// proves: Y-17, Y-12
pub async fn backfill(s: &mut Stage) -> Result<()> {
    s.merge_tree("stored", EVENTS, "", "ORDER BY id").await?;
    let writers = writers(s, &[DIRECT, WAITED, UNWAITED, UNWAITED].map(|it| ("stored", it))).await?;
    s.create("MATERIALIZED VIEW", "feed", "TO {db}.events AS SELECT * FROM {db}.stored").await?;
    slow_switch(s, json!({"backfill": {}})).await?;
    undisturbed(s, writers, &["stored", "events"]).await?;

    // The queue of this view could not be sent through a closed workload.
    s.grant_besides("--rebalance").await?;
    s.env.cluster.sql_everywhere(&format!("DROP VIEW {}.feed", s.database)).await?;
    s.create("TABLE", "spread", "AS {db}.events ENGINE = Distributed(main, {db}, events, id)").await?;
    s.create("MATERIALIZED VIEW", "queued", "TO {db}.spread AS SELECT * FROM {db}.stored").await?;
    start(s, json!({"backfill": {}})).await?;
    warns_of(&s.rebuild_says("Blocked", "add LostInserts").await?, &["do not wait, because a view"])?;
    s.cancel_rebuild().await
}

/// A Kafka table does not wait, so it reads the messages again, and keeps its risks.
// proves: Y-17, Y-9
pub async fn beside_kafka(s: &mut Stage) -> Result<()> {
    let broker = Kafka::start(&s.env.work.subdir(&s.database)?).await?;
    let kafka = format!(
        "({EVENTS}) ENGINE = Kafka('{}', '{{db}}', 'all', 'JSONEachRow') SETTINGS kafka_flush_interval_ms = 1000",
        broker.address
    );
    s.create("TABLE", "topic", &kafka).await?;
    let writers = writers(s, &[("topic", &[]), ("events", DIRECT), ("events", UNWAITED)]).await?;
    s.create("MATERIALIZED VIEW", "feed", "TO {db}.events AS SELECT * FROM {db}.topic").await?;
    s.everywhere_gives(
        "SELECT max(num_commits) > 0 FROM system.kafka_consumers WHERE database = '{db}'",
        "1",
    )
    .await?;
    let shown = slow_switch(s, json!({})).await?["writers"].to_string();
    expect(&shown, &shown.contains("reads the messages of the pause afterwards"), &true)?;
    undisturbed(s, writers, &["events"]).await?;

    s.merge_tree("beside", EVENTS, "", "ORDER BY id").await?;
    s.create("MATERIALIZED VIEW", "second", "TO {db}.beside AS SELECT * FROM {db}.topic").await?;
    start(s, json!({})).await?;
    let error = s.rebuild_says("Blocked", "add RepeatedInserts").await?["error"].to_string();
    expect(&error, &error.contains("holdWriters"), &false)?;
    s.cancel_rebuild().await?;
    s.on_first("DROP TABLE {db}.topic SYNC").await.map(drop)
}
