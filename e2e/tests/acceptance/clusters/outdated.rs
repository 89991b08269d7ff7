//! replicas of a shard that serve different tables, in a PublicationCluster without `membership` and `driftCheckSeconds`.

use crate::case::{Case, case};
use crate::looks::{TARGET, text, truth};
use crate::recovery::verdicts::applied;
use crate::rollback::{cluster_condition, named, publish};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("outdated_replica_follows_its_rebound", 2, |s| Box::pin(rebound(s))),
    case("replicas_apart_are_reported_without_the_option", 2, |s| Box::pin(after_the_option(s))),
    case("replicas_apart_are_reported_within_five_minutes", 2, |s| Box::pin(by_the_clock(s))).long(),
];

/// Lists the first so many members, and accepts that by a verdict.
async fn rebind(s: &mut Stage, members: usize) -> Result<()> {
    s.env.cluster.list_all_but(&Vec::from_iter(members..2)).await?;
    s.platform(|cluster| cluster["spec"]["members"].as_array_mut().unwrap().truncate(members)).await?;
    applied(s, "rebound-cluster").await?;
    s.env.wait_cluster_ready(SOON).await.map(drop)
}

/// An installer copies the tables, and a publication runs before the server is in the cluster.
// proves: X-3, J-4
async fn rebound(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let print = format!("publication-operator grants --cluster {CLUSTER_OBJECT} -n {PLATFORM}");
    for grant in s.shell(&print).await?.split_terminator(";\n").filter(|grant| grant.contains("(X-3)")) {
        s.env.cluster.sql_everywhere(grant).await?;
    }
    publish(s, 10, json!({})).await?;
    rebind(s, 1).await?;
    let table = format!("{}.{TARGET}", s.database);
    let with_uuid = [("show_table_uuid_in_table_create_query_if_not_nil", "1")];
    let copied = s
        .env
        .cluster
        .member(0)?
        .sql_with(&format!("SHOW CREATE TABLE {table} FORMAT TSVRaw"), &with_uuid)
        .await?;
    s.env.cluster.sql(1, &format!("DROP TABLE {table} SYNC")).await?;
    let second = named(s, "20", 20);
    let candidate = format!("{}.{}", s.database, second.candidate);
    s.on_first(&format!(
        "CREATE TABLE {candidate} ON CLUSTER main ({COLUMNS}) ENGINE = {SHARDED} ORDER BY id"
    ))
    .await?;
    s.on_first(&format!("INSERT INTO {candidate} (id) SELECT number FROM numbers(20)")).await?;
    s.env.publish(&second).await?;
    s.env.wait_outcome(SPACE, &second.name, "Succeeded", SOON).await?;
    s.env.cluster.sql(1, &copied).await?;

    rebind(s, 2).await?;
    eventually(SOON, "both replicas serve the live table", || async {
        let rows = s.env.cluster.counts(&s.database, TARGET).await?;
        Ok(Seen::when(rows == [20, 20], format!("{rows:?}")))
    })
    .await?;
    publish(s, 30, json!({})).await?;
    s.everywhere_gives(&format!("SELECT count() FROM {table}"), "30").await
}

/// Publishes a table, and gives the statement that swaps it with the old one on a single server.
async fn published(s: &Stage) -> Result<String> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 10, 0).await?;
    let object = publish(s, 20, json!({})).await?;
    let (database, old) = (&s.database, text(&object["status"]["retained"][0]["table"]));
    Ok(format!("EXCHANGE TABLES {database}.{TARGET} AND {database}.{old}"))
}

/// Waits until the second replica is reported.
async fn is_reported(s: &Stage, patience: Duration) -> Result<()> {
    let replica = s.member_name(1);
    let host = replica.split(' ').next().unwrap_or_default();
    let words = format!("{}.{TARGET} does not replicate with the rest of its shard on {host}", s.database);
    let says = |cluster: &Value| {
        (truth(cluster, "Drifted") == Some("True") && cluster["status"].to_string().contains(&words))
            .then_some(())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, patience, &words, says).await
}

/// A condition that is shown already is checked at once, which spares this case the five minutes.
// proves: R-7
async fn after_the_option(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let swap = published(s).await?;
    let only_own = json!([{"name": s.database}]);
    let watch = async |s: &mut Stage, seconds: Option<u64>| {
        s.platform(|cluster| {
            if let Some(seconds) = seconds {
                cluster["spec"]["driftCheckSeconds"] = seconds.into();
            }
            cluster["spec"]["access"][0]["databases"] = only_own.clone();
        })
        .await
    };
    s.env.cluster.sql(1, &swap).await?;
    watch(s, Some(1)).await?;
    cluster_condition(s, "Drifted", Some("True")).await?;
    watch(s, None).await?;
    is_reported(s, SOON).await?;

    // Both replicas now serve the old table, which only the full comparison reports.
    s.env.cluster.sql(0, &swap).await?;
    watch(s, Some(1)).await?;
    let is_full = |cluster: &Value| cluster["status"].to_string().contains("is another table").then_some(());
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "the full comparison", is_full).await?;
    watch(s, None).await?;
    cluster_condition(s, "Drifted", None).await?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![10, 10])
}

// proves: R-7
async fn by_the_clock(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.env.cluster.sql(1, &published(s).await?).await?;
    is_reported(s, Duration::from_secs(300) + SOON).await
}
