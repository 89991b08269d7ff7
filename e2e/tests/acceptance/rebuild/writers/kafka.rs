//! Kafka tables on both replicas feed the target.

use crate::rebuild::NEW_KEY;
use crate::rebuild::SEALED;
use crate::rebuild::bed::LONG;
use crate::rebuild::on;
use crate::stage::Stage;
use publication_e2e::cluster::Lane;
use publication_e2e::kafka::Kafka;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers};
use publication_e2e::{Result, ports};
use serde_json::json;
use std::time::Duration;

#[derive(Clone, Copy)]
pub struct Pipeline {
    /// The source and the target of each view.
    views: &'static [(&'static str, &'static str)],
    settings: &'static str,
    /// The operator is killed while this statement is on its way.
    killed_at: Option<(StatementKind, &'static str)>,
}

/// With the default flush interval, a cycle that began before the pause would outlast the switch.
pub const ONE_VIEW: Pipeline =
    Pipeline { views: &[("events", "seen"), ("topic", "events")], settings: "", killed_at: None };
pub const TWO_VIEWS: Pipeline = Pipeline {
    views: &[("events", "seen"), ("topic", "events"), ("topic", "beside")],
    settings: "SETTINGS kafka_flush_interval_ms = 2000",
    killed_at: Some((StatementKind::Update, SEALED)),
};
pub const CHAIN: Pipeline = Pipeline {
    views: &[("events", "seen"), ("nothing", "events"), ("topic", "nothing")],
    settings: "SETTINGS kafka_flush_interval_ms = 2000, kafka_num_consumers = 2, kafka_thread_per_consumer = 1",
    killed_at: Some((StatementKind::Exchange, "")),
};

async fn create(s: &mut Stage, broker: &str, pipeline: Pipeline) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    for table in ["seen", "beside"] {
        s.merge_tree(
            table,
            EVENTS,
            "",
            "PARTITION BY id % 2 ORDER BY id SETTINGS replicated_deduplication_window = 0",
        )
        .await?;
    }
    s.create("TABLE", "nothing", &format!("({EVENTS}) ENGINE = Null")).await?;
    let kafka = format!(
        "({EVENTS}) ENGINE = Kafka('{broker}', '{{db}}', 'all', 'JSONEachRow') {}",
        pipeline.settings
    );
    s.create("TABLE", "topic", &kafka).await?;
    for (from, to) in pipeline.views {
        s.create(
            "MATERIALIZED VIEW",
            &format!("to_{to}"),
            &format!("TO {{db}}.{to} AS SELECT * FROM {{db}}.{from}"),
        )
        .await?;
    }
    Ok(())
}

async fn stop_consumers(s: &Stage) -> Result<()> {
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}.topic SYNC", s.database)).await
}

/// No broker listens.
async fn blocked(s: &mut Stage, pipeline: Pipeline, accept: &[&str], words: &str) -> Result<()> {
    s.fresh_database().await?;
    create(s, &ports::loopback(ports::free()?).to_string(), pipeline).await?;
    s.rebuild(json!({"accept": accept})).await?;
    s.rebuild_says("Blocked", words).await?;
    s.cancel_rebuild().await?;
    stop_consumers(s).await
}

// proves: Y-9
pub async fn risks(s: &mut Stage) -> Result<()> {
    let early = Pipeline { settings: "SETTINGS kafka_commit_every_batch = 1", ..ONE_VIEW };
    blocked(s, early, &[], "with kafka_commit_every_batch").await?;
    let views = &[("nothing", "beside"), ("nothing", "events"), ("topic", "nothing")];
    blocked(s, Pipeline { views, ..ONE_VIEW }, &["LostInserts"], "add RepeatedInserts").await
}

// proves: Y-4, Y-9
pub async fn exactly_once(s: &mut Stage, pipeline: Pipeline) -> Result<()> {
    // The build of 24.8 that the tests use consumes nothing.
    if s.lane == Lane::V24_8 {
        return blocked(s, pipeline, &[], "before ClickHouse 25.8").await;
    }
    let broker = Kafka::start(&s.env.work.subdir(&s.database)?).await?;
    create(s, &broker.address, pipeline).await?;
    // The first message creates the topic. A cycle that began before the last view existed would not feed that.
    s.on_first(&format!("INSERT INTO {{db}}.topic VALUES ({}, 1, 1)", FIRST_ID * 2)).await?;
    for verb in ["DETACH TABLE {} SYNC", "ATTACH TABLE {}"] {
        s.env.cluster.sql_everywhere(&verb.replace("{}", &format!("{}.topic", s.database))).await?;
    }
    on_both_replicas(s, "notEmpty(assignments.partition_id)").await?;
    let producer = Writer {
        client: s.env.cluster.member(0)?.client(),
        table: format!("{}.topic", s.database),
        settings: &[],
    };
    let writers = Writers::start(vec![producer], Duration::from_millis(300));
    on_both_replicas(s, "num_commits > 0").await?;

    let held = pipeline
        .killed_at
        .map(|(kind, text)| s.env.rule(on(s, Fault::HoldRequest, kind, text)))
        .transpose()?;
    s.rebuild(json!({})).await?;
    let has_second_view = pipeline.views.contains(&("topic", "beside"));
    if has_second_view {
        s.rebuild_says("Blocked", "a second view can get messages twice").await?;
        s.change_rebuild(json!({"accept": ["RepeatedInserts"]})).await?;
    }
    if let Some(held) = held {
        held.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
        s.env.operator(0)?.kill9().await?;
        on_both_replicas(s, "toString(exceptions.text) LIKE '%TOO_MANY_PARTS%'").await?;
        held.release();
        s.env.operator(0)?.restart().await?;
    }
    s.rebuild_is("outcome", "Succeeded").await?;
    // These messages spread over the topic's partitions, and so over the consumers of both replicas.
    writers.acknowledged(10).await?;
    s.has_every_row(writers, (NEW_KEY, "1")).await?;
    if has_second_view {
        let ids = |table| {
            format!("SELECT DISTINCT id FROM {{db}}.{table} WHERE intDiv(id, {FIRST_ID}) = 1 ORDER BY id")
        };
        s.everywhere_gives(&ids("beside"), &s.on_first(&ids("events")).await?).await?;
    }
    stop_consumers(s).await
}

async fn on_both_replicas(s: &Stage, condition: &str) -> Result<()> {
    let query = format!(
        "SELECT uniqExactIf(serverUUID(), {condition}) FROM clusterAllReplicas(main, system.kafka_consumers) WHERE database = '{{db}}'"
    );
    eventually(LONG, condition, || async { Ok(Seen::when(s.on_first(&query).await? == "2", "not on all")) })
        .await
}
