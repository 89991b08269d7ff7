//! Publications on clusters of every shape, and of tables that differ by member.

mod distribution;
mod faults;
mod layouts;
mod replicated;
mod replicated_faults;

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text as shown};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, TARGET};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, TWO_BY_TWO, UNEVEN};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, EVERYWHERE, SHARDED};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, merge};
use serde_json::json;
use std::collections::BTreeSet;

pub const AREA: &[&[Case]] =
    &[CASES, distribution::CASES, faults::CASES, layouts::CASES, replicated::CASES, replicated_faults::CASES];

const CASES: &[Case] = &[
    case("shards_publish", TWO_BY_TWO, |s| Box::pin(two_by_two(s))).by_default(),
    case("shards_tables_that_differ_by_member", TWO_BY_TWO, |s| Box::pin(differing_tables(s))),
    case("shards_one_server", ONE_SERVER, |s| Box::pin(plain_and_replicated(s, &[5]))),
    case("shards_of_one_replica", TWO_BY_ONE, |s| Box::pin(plain_and_replicated(s, &[3, 4]))),
    case("shards_uneven", UNEVEN, |s| Box::pin(uneven(s))),
];

/// Publishes the candidate, whose shards have these rows.
async fn succeeds(s: &Stage, rows: &[u64]) -> Result<()> {
    s.env.publish(&s.publication(rows.iter().sum())).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published_by_shard(rows).await
}

/// The receipt names each member's own new table, and holds against the cluster.
async fn receipt_holds(s: &Stage) -> Result<()> {
    let receipt = receipt(s, &s.name(), &[]).await?;
    for member in 0..s.env.cluster.members.len() {
        let served = json!(s.tables_of(member).await?[TARGET]);
        expect(
            "new table in the receipt",
            &receipt["observed"]["members"][member]["after"]["uuid"],
            &served,
        )?;
    }
    expect("flaws of the receipt", &verified(s, &receipt, true, 0).await?, &vec![])
}

/// Without ON CLUSTER: each member draws its own UUID.
async fn host_by_host(s: &Stage, table: &str, engine: &str) -> Result<()> {
    let create = format!("CREATE TABLE {}.{table} ({COLUMNS}) ENGINE = {engine} ORDER BY id", s.database);
    s.env.cluster.sql_everywhere(&create).await
}

// proves: P-1, P-2
async fn two_by_two(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    succeeds(s, &[3, 4]).await?;
    s.queued_one_swap().await?;
    s.executed_one_swap().await?;
    receipt_holds(s).await?;

    // A table that is replicated to all members counts once. It has no predecessor the first time.
    s.fresh_database().await?;
    let (cluster, db) = (&s.env.cluster, &s.database);
    for (candidate, rows) in [(CANDIDATE, 5), ("orders__pub_2", 6)] {
        cluster.create_with_engine(db, candidate, EVERYWHERE).await?;
        cluster.load_rows(db, candidate, rows, 0).await?;
        let mut publication = s.publication(rows).candidate(candidate);
        publication.name.push_str(&rows.to_string());
        s.env.publish(&publication).await?;
        s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
        s.published(rows).await?;
    }
    Ok(())
}

// proves: P-3
async fn differing_tables(s: &mut Stage) -> Result<()> {
    // The usual path of tables that were created one by one. The server expands `{database}` and `{table}` at once.
    let by_name = "ReplicatedMergeTree('/clickhouse/tables/{shard}/{database}/{table}', '{replica}')";
    let (cluster, db) = (&s.env.cluster, &s.database);
    for (table, rows) in [(TARGET, [2, 1]), (CANDIDATE, [3, 4])] {
        host_by_host(s, table, by_name).await?;
        cluster.load_shards(db, table, &rows, 0).await?;
    }
    cluster.sql(3, &format!("ALTER TABLE {db}.{TARGET} MODIFY SETTING parts_to_throw_insert = 999")).await?;
    let uuids: BTreeSet<_> = cluster.uuid_map(db, &[TARGET]).await?.into_iter().collect();
    expect("UUIDs of the target", &uuids.len(), &4)?;
    succeeds(s, &[3, 4]).await?;
    receipt_holds(s).await?;
    let inspect =
        ["inspect", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "--database", db, "--target", TARGET];
    let said = shown(&run_until(s.env.control_plane.kubeconfig(), &inspect, "", 0).await?);
    expect(&said, &(said.contains("COMPLETED") && !said.contains("another table")), &true)?;

    // A plain MergeTree target becomes a replicated one, once the platform accepts that.
    s.fresh_database().await?;
    host_by_host(s, TARGET, "MergeTree").await?;
    s.env.cluster.insert_on(1, &s.database, TARGET, 2, 0).await?;
    s.next_second().await?;
    s.sharded_tables(&[], &[3, 4]).await?;
    s.env.publish(&s.publication(7)).await?;
    s.refused_naming("TARGET_INVALID", &["is a MergeTree", &s.member_name(0), "P-3"]).await?;
    s.platform(|cluster| merge(cluster, &json!({"spec": {"accept": {"unreplicatedTargets": true}}}))).await?;
    s.nudge().await?;
    succeeds(s, &[3, 4]).await?;
    receipt_holds(s).await
}

/// Where each shard has one member, either engine replaces either.
// proves: P-1
async fn plain_and_replicated(s: &mut Stage, rows: &[u64]) -> Result<()> {
    for [old, new] in [["MergeTree", "MergeTree"], ["MergeTree", SHARDED], [SHARDED, "MergeTree"]] {
        s.fresh_database().await?;
        let (cluster, db) = (&s.env.cluster, &s.database);
        cluster.create_with_engine(db, TARGET, old).await?;
        cluster.load_shards(db, TARGET, &vec![1; rows.len()], 0).await?;
        s.next_second().await?;
        cluster.create_with_engine(db, CANDIDATE, new).await?;
        cluster.load_shards(db, CANDIDATE, rows, 0).await?;
        succeeds(s, rows).await?;
        s.queued_one_swap().await?;
    }
    receipt_holds(s).await
}

// proves: P-1
async fn uneven(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    succeeds(s, &[3, 4]).await?;
    receipt_holds(s).await
}
