//! What `replicate` refuses before it touches the target. Where a remedy is named, the case applies it.

use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

pub(super) const PLAIN: &str = "(id UInt64) ENGINE = MergeTree ORDER BY id";

/// The database has no candidate, and no table has a setting of a rebuild.
pub(super) async fn is_untouched(s: &Stage) -> Result<()> {
    s.everywhere_gives(
        "SELECT name FROM system.tables WHERE database = '{db}' AND name LIKE '%\\_\\_pub\\_%'",
        "",
    )
    .await?;
    s.unmarked().await
}

// proves: Y-21
pub async fn of_tables(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "drifted", PLAIN).await?;
    s.on_member(1, "ALTER TABLE {db}.drifted ADD COLUMN note String").await?;
    s.replicate_says("drifted", 1, &["another definition", "+ `note` String"]).await?;
    s.on_member(0, "ALTER TABLE {db}.drifted ADD COLUMN note String").await?;
    s.replicate_says("drifted --dry-run", 0, &[]).await?;

    let split =
        "(id UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/{uuid}/{replica}', '{replica}') ORDER BY id";
    s.create("TABLE", "split", split).await?;
    s.replicate_says("split", 1, &["another Keeper path"]).await?;
    s.command_says("replicate {db}.drifted --order-by note", 64, &["unexpected argument '--order-by'"])
        .await?;
    is_untouched(s).await?;

    s.create("TABLE", "events", PLAIN).await?;
    for (keys, words) in [
        ("ORDER BY id", "would drop an insert"),
        (
            "ORDER BY tuple() SETTINGS replicated_deduplication_window = 0",
            "changes nothing but the replication",
        ),
    ] {
        s.merge_tree("events__pub_new", "id UInt64", "", keys).await?;
        s.rebuild(json!({"replicate": {}})).await?;
        s.rebuild_says("Blocked", words).await?;
        s.cancel_rebuild().await?;
        s.on_first("DROP TABLE {db}.events__pub_new ON CLUSTER main SYNC").await?;
    }
    s.merge_tree("events__pub_new", "id UInt64", "", "ORDER BY id").await?;
    s.rebuild(json!({"accept": ["Deduplication"]})).await?;
    s.rebuild_says("Blocked", "the command replicate").await.map(drop)
}

/// Gives the servers two more clusters: one that takes each replica for a shard, and one that inserts on every replica.
pub(super) async fn add_clusters(s: &mut Stage) -> Result<()> {
    let replicas = s
        .env
        .cluster
        .members
        .iter()
        .map(|it| format!("<replica><host>127.0.0.1</host><port>{}</port></replica>", it.spec.tcp_port));
    let as_shards = String::from_iter(replicas.clone().map(|it| format!("<shard>{it}</shard>")));
    let to_each = String::from_iter(replicas);
    s.restart_servers_with(&format!(
        "<remote_servers><spread><secret>test</secret>{as_shards}</spread><each><secret>test</secret><shard>{to_each}</shard></each></remote_servers>\
         <macros><wide>spread</wide></macros>"
    ))
    .await
}

// proves: Y-21
pub async fn of_dependents(s: &mut Stage) -> Result<()> {
    add_clusters(s).await?;
    s.allow_replicate().await?;
    for table in ["events", "raw"] {
        s.create("TABLE", table, PLAIN).await?;
    }
    s.create("MATERIALIZED VIEW", "feed", "TO {db}.events AS SELECT id FROM {db}.raw").await?;
    s.create("VIEW", "odd", "AS SELECT id FROM {db}.events WHERE id % 2").await?;
    let appends = "REFRESH EVERY 1 YEAR APPEND TO {db}.events EMPTY AS SELECT 1 AS id SETTINGS allow_experimental_refreshable_materialized_view = 1";
    let mut dependents = vec![
        (
            "TABLE",
            "(id UInt64) ENGINE = Distributed('{wide}', {db}, events, rand())",
            "takes replicas of one shard for shards",
        ),
        ("TABLE", "(id UInt64) ENGINE = Distributed(each, {db}, raw)", "internal_replication"),
        ("VIEW", "AS SELECT id FROM clusterAllReplicas(main, {db}.events)", "with clusterAllReplicas()"),
        (
            "VIEW",
            "AS SELECT id FROM cluster(spread, view(SELECT id FROM {db}.events))",
            "shards of its cluster spread",
        ),
        ("TABLE", "(id UInt64) ENGINE = Distributed(spread, {db}, feed)", "each row of {db}.feed"),
        ("VIEW", "AS SELECT id FROM clusterAllReplicas(main, {db}.odd)", "reads {db}.odd with"),
    ];
    dependents.extend((s.lane != publication_e2e::cluster::Lane::V24_8).then_some((
        "MATERIALIZED VIEW",
        appends,
        "appends its result on every replica",
    )));
    for (kind, definition, words) in dependents {
        s.create(kind, "other", definition).await?;
        s.replicate_says("events", 1, &["{db}.other", words]).await?;
        s.on_first("DROP TABLE {db}.other ON CLUSTER main SYNC").await?;
    }
    let reader = "CREATE MATERIALIZED VIEW {db}.reader TO {db}.sink AS SELECT id FROM {db}.events";
    s.create("TABLE", "sink", PLAIN).await?;
    s.on_member(1, reader).await?;
    s.replicate_says("events", 1, &["{db}.reader", "create the same view on every replica"]).await?;
    is_untouched(s).await?;

    s.on_member(0, reader).await?;
    s.on_member(1, "CREATE ROW POLICY odd ON {db}.* USING 1 TO ALL").await?;
    s.replicate_says("events", 1, &["the row policy odd is missing or differs"]).await?;
    s.on_member(1, "DROP ROW POLICY odd ON {db}.*").await?;
    s.create("TABLE", "other", "(id UInt64) ENGINE = Distributed('{cluster}', {db}, events, rand())").await?;
    s.create("VIEW", "sunk", "AS SELECT id FROM clusterAllReplicas(main, {db}.sink)").await?;
    s.create("VIEW", "whole", "AS SELECT id FROM cluster(main, {db}.events)").await?;
    // Neither of these queries adds up the copies of this table.
    s.on_first("SELECT _shard_num, count() FROM clusterAllReplicas(main, {db}.events) GROUP BY 1").await?;
    s.on_first("SELECT count() AS all_events FROM clusterAllReplicas(main, {db}.raw)").await?;
    s.replicate_says("events --dry-run", 0, &[]).await?;
    s.on_first("SELECT count() FROM clusterAllReplicas(main, {db}.events)").await?;
    let readers = "these users have read the table so: harness";
    s.replicate_says("events", 1, &[readers, "--accept MixedReads"]).await?;
    s.replicate_says("events --accept MixedReads --dry-run", 0, &[readers]).await.map(drop)
}

/// With one path, as with equal values of the macro `shard`, every shard would get the rows of all.
// proves: Y-21
pub async fn of_paths(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["unreplicatedTargets"] = json!(true)).await?;
    s.create("TABLE", "events", PLAIN).await?;
    let whole = "(id UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/{uuid}', '{shard}') ORDER BY id SETTINGS replicated_deduplication_window = 0";
    s.create("TABLE", "events__pub_new", whole).await?;
    s.rebuild(json!({"replicate": {}, "accept": ["RepeatedRows"]})).await?;
    s.rebuild_says("Blocked", "are in different shards, but the new table has the same Keeper path").await?;
    s.unmarked().await
}
