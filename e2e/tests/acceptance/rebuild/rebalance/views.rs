//! A new shard needs the views of the rows that it gets.

use crate::commands::cli::{run, text};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};

/// Each uses the one before it, and the names sort the other way round.
const OBJECTS: [&str; 4] = [
    "DICTIONARY {db}.weights (id UInt64, weight UInt64 DEFAULT 1) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)",
    "TABLE {db}.totals_all AS {db}.totals ENGINE = Distributed('main', '{db}', 'totals')",
    "VIEW {db}.report AS SELECT sum(hits) * dictGet('{db}.weights', 'weight', toUInt64(1)) AS hits FROM {db}.totals_all",
    "MATERIALIZED VIEW {db}.counting TO {db}.totals AS SELECT id % 10 AS kind, count() AS hits FROM {db}.events GROUP BY kind",
];

async fn doctor(s: &Stage, more: &[&str], code: i32) -> Result<String> {
    let args = [&["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], more].concat();
    let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
    expect(&text(&output), &output.status.code(), &Some(code)).map(|()| text(&output))
}

// proves: Y-14, X-3
pub async fn new_shard(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    s.merge_tree("events", "id UInt64", "", "ORDER BY id").await?;
    s.merge_tree("totals", "kind UInt8, hits UInt64", "Summing", "ORDER BY kind").await?;
    s.create("TABLE", "events_all", "(id UInt64) ENGINE = Distributed('main', '{db}', 'events', id)").await?;
    for object in OBJECTS {
        s.on_first(&format!("CREATE {object}")).await?;
    }
    let leftover = "ENGINE = ReplicatedMergeTree('/{db}/leftover/{shard}', '{replica}') ORDER BY kind";
    s.on_first(&format!("CREATE TABLE {{db}}.totals__pub_left (kind UInt8) {leftover}")).await?;
    s.on_first("INSERT INTO {db}.events SELECT number FROM numbers(1000)").await?;

    let rebalance = ["rebalance", "events", "--accept", "MixedReads"];
    s.rebuild_command(&rebalance, 1, &["counting is missing on", "--print-fix"]).await?;
    let report = doctor(s, &[], 2).await?;
    let unnamed =
        ["counting", "report", "totals_all", "weights"].into_iter().find(|name| !report.contains(name));
    expect(&report, &unnamed, &None)?;

    let script = doctor(s, &["--print-fix"], 0).await?;
    let statements = Vec::from_iter(script.lines().filter(|line| line.starts_with("CREATE")));
    expect(&script, &(statements.len(), script.contains("__pub_")), &(OBJECTS.len(), false))?;
    for statement in statements {
        s.env.cluster.sql(1, statement).await?;
    }
    doctor(s, &[], 0).await?;

    s.rebuild_command(&rebalance, 0, &[]).await?;
    s.on_first("INSERT INTO {db}.events_all SETTINGS distributed_foreground_insert = 1 SELECT number FROM numbers(1000, 348)").await?;
    s.everywhere_gives("SELECT hits FROM {db}.report", "1348").await
}
