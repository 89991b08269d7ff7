//! A new shard needs the views and the row policies of the rows that it gets.

use crate::commands::cli::{run, text};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};

/// The name of an object sorts before those of the objects that it uses.
const OBJECTS: [&str; 11] = [
    "FUNCTION {db}_kind AS id -> id % 10",
    "TABLE {db}.titles (kind UInt8, title String) ENGINE = Join(ANY, LEFT, kind)",
    "TABLE {db}.audit (id UInt64, title String DEFAULT joinGet('{db}.titles', 'title', toUInt8(id))) ENGINE = Log",
    "MATERIALIZED VIEW {db}.auditing TO {db}.audit AS SELECT id FROM {db}.events",
    "TABLE {db}.buffered (id UInt64) ENGINE = Buffer({db}, events_all, 1, 9000, 9000, 9000, 9000, 9000000, 9000000)",
    "TABLE {db}.any_totals (hits UInt64) ENGINE = Merge({db}, '^totals$')",
    "VIEW {db}.a_total AS SELECT sum(hits) FROM {db}.any_totals",
    "DICTIONARY {db}.weights (id UInt64, weight UInt64 DEFAULT 1) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)",
    "TABLE {db}.totals_all AS {db}.totals ENGINE = Distributed('main', '{db}', 'totals')",
    "VIEW {db}.report AS SELECT sum(hits) * dictGet('{db}.weights', 'weight', toUInt64(1)) AS hits FROM {db}.totals_all",
    "MATERIALIZED VIEW {db}.counting TO {db}.totals AS SELECT {db}_kind(id) AS kind, count() AS hits FROM {db}.events GROUP BY kind",
];
const WORKLOADS: [&str; 3] =
    ["CREATE WORKLOAD root", "CREATE WORKLOAD parent IN root", "CREATE WORKLOAD child IN parent"];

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
    // Workloads outlive the case, and 24.8 has none.
    s.spoilt = true;
    let workloads = if s.lane == Lane::V24_8 { &[][..] } else { &WORKLOADS };
    for statement in workloads {
        s.on_first(statement).await?;
    }
    // A queue may be meant for one server.
    let folder = "SELECT path FROM system.disks WHERE name = 'default'";
    let folder = s.on_first(folder).await? + "user_files/{db}";
    s.on_first("INSERT INTO FUNCTION file('{db}/rows.csv', 'CSV') SELECT 1").await?;
    s.on_first(&format!("CREATE TABLE {{db}}.queue (id UInt64) ENGINE = FileLog('{folder}', 'CSV')")).await?;
    let leftover = "ENGINE = ReplicatedMergeTree('/{db}/leftover/{shard}', '{replica}') ORDER BY kind";
    s.on_first(&format!("CREATE TABLE {{db}}.totals__pub_left (kind UInt8) {leftover}")).await?;
    s.on_first("INSERT INTO {db}.events SELECT number FROM numbers(1000)").await?;

    let rebalance = ["rebalance", "events", "--accept", "MixedReads"];
    s.rebuild_command(&rebalance, 1, &["ing is missing on", "--print-fix"]).await?;
    let report = doctor(s, &[], 2).await?;
    let unnamed =
        ["counting", "report", "totals_all", "weights"].into_iter().find(|name| !report.contains(name));
    expect(&report, &unnamed, &None)?;

    let script = doctor(s, &["--print-fix"], 0).await?;
    let statements = Vec::from_iter(script.lines().filter(|line| line.starts_with("CREATE")));
    expect(
        &script,
        &(statements.len(), script.contains("__pub_")),
        &(OBJECTS.len() + workloads.len(), false),
    )?;
    expect(&script, &["starts empty", ".queue."].map(|words| script.contains(words)), &[true, true])?;
    for statement in statements {
        s.env.cluster.sql(1, statement).await?;
    }
    doctor(s, &[], 0).await?;

    s.rebuild_command(&rebalance, 0, &[]).await?;
    s.on_first("INSERT INTO {db}.events_all SETTINGS distributed_foreground_insert = 1 SELECT number FROM numbers(1000, 348)").await?;
    s.everywhere_gives("SELECT hits FROM {db}.report", "1348").await
}

// proves: Y-14, X-3
pub async fn row_policies(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    s.merge_tree("events", "id UInt64", "", "ORDER BY id").await?;
    s.create("TABLE", "events_all", "(id UInt64) ENGINE = Distributed('main', '{db}', 'events', id)").await?;
    s.on_first("INSERT INTO {db}.events SELECT number FROM numbers(1000)").await?;
    let user = format!("{}_tenant", s.database);
    for statement in [format!("CREATE USER {user}"), format!("GRANT SELECT ON {}.* TO {user}", s.database)] {
        s.env.cluster.sql_everywhere(&statement).await?;
    }
    s.on_first(&format!("CREATE ROW POLICY own ON {{db}}.* USING id < 10 AS RESTRICTIVE TO {user}")).await?;
    s.on_first("CREATE ROW POLICY everybody ON {db}.* USING 1 TO ALL").await?;

    let rebalance = ["rebalance", "events", "--accept", "MixedReads"];
    s.rebuild_command(&rebalance, 1, &["the row policy", "is missing or differs on", "--print-fix"]).await?;
    expect(
        "the rows on the second shard",
        &s.env.cluster.sql(1, &format!("SELECT count() FROM {}.events", s.database)).await?.trim(),
        &"0",
    )?;
    for statement in doctor(s, &["--print-fix"], 0).await?.lines().filter(|line| !line.starts_with("--")) {
        s.env.cluster.sql(1, statement).await?;
    }
    s.rebuild_command(&rebalance, 0, &[]).await?;
    s.everywhere_gives("SELECT count() FROM system.row_policies WHERE database = '{db}'", "2").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "500").await
}
