//! G-7: writes that reach the old table after the last check.

use super::{KEYS, SlowWrite, build, candidate, ends, has_ids, publish, retired, says, statement};
use crate::publish::desk::{Desk, rows};
use crate::rollback::{cluster_condition, keep};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::error::Context;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, Installed, StatementKind};
use serde_json::json;

/// Applies the publication, and holds its EXCHANGE.
pub(super) async fn dispatched(s: &Stage, publication: &Publication) -> Result<Installed> {
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    s.env.publish(publication).await?;
    held.reached(1, SOON).await.map(|()| held)
}

// proves: G-7, H-2
pub async fn at_the_swap(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1]).await?;
    let first = candidate(s, "pub_1", 2).await?.with(json!({"invocationId": "run-1"}));
    let held = dispatched(s, &first).await?;
    s.env.cluster.sql(1, &format!("INSERT INTO {}.orders (id) VALUES (7)", s.database)).await?;
    held.release();
    let failed = ends(s, &first, "Failed", "LATE_WRITES").await?;
    has_ids(s, "orders", "2").await?;
    let late = statement(&failed, "SELECT * FROM")?;
    s.everywhere_gives(&format!("SELECT countIf(id = 7) FROM ({late})"), "1").await?;

    // A later publication does not expire that table, and a retry hears the same.
    publish(s, &candidate(s, "pub_2", 3).await?, "Succeeded", "").await?;
    publish(s, &Publication { name: format!("{}-again", first.name), ..first }, "Failed", "LATE_WRITES")
        .await?;
    s.everywhere_gives(&format!("SELECT countIf(id = 7) FROM ({late})"), "1").await?;
    s.on_first(statement(&failed, "DROP TABLE")?).await?;
    expect("retired tables", &retired(s).await?.len(), &1)
}

/// A running INSERT shows in no part, and a plain table would acknowledge it even after its DROP.
// proves: G-7
pub async fn running(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1]).await?;
    let publication = candidate(s, "pub_1", 2).await?;
    let held = dispatched(s, &publication).await?;
    let insert = SlowWrite::insert(s, 7, &[]).await?;
    held.release();
    let names_it = |object: &serde_json::Value| says(&object["status"]["error"], "query slow-write").ok();
    s.wait(&publication.name, "a wait for the insert", names_it).await?;
    has_ids(s, "orders", "2").await?;
    insert.end(s).await?;
    ends(s, &publication, "Failed", "LATE_WRITES").await?;
    has_ids(s, retired(s).await?.first().context("the old table")?, "1 7").await
}

// proves: G-7
pub async fn merge_and_ttl(s: &mut Stage) -> Result<()> {
    s.merge_tree("orders", COLUMNS, "", &format!("{KEYS} TTL toDateTime(if(id = 5, 1, 4000000000))")).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM STOP MERGES {}.orders", s.database)).await?;
    for id in [1, 5, 6] {
        s.on_first(&format!("INSERT INTO {{db}}.orders (id) VALUES ({id})")).await?;
    }
    let publication = candidate(s, "pub_1", 2).await?;
    let held = dispatched(s, &publication).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM START MERGES {}.orders", s.database)).await?;
    s.on_first("OPTIMIZE TABLE {db}.orders FINAL").await?;
    has_ids(s, "orders", "1 6").await?;
    held.release();
    ends(s, &publication, "Succeeded", "").await.map(drop)
}

/// An erasure does not keep the old table, and a new part does.
// proves: G-7
pub async fn before_the_expiry(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1, 5]).await?;
    publish(s, &candidate(s, "pub_1", 2).await?, "Succeeded", "").await?;
    let erased = retired(s).await?.pop_first().context("the old table")?;
    s.on_first(&format!("ALTER TABLE {{db}}.{erased} DELETE WHERE id = 5 SETTINGS mutations_sync = 2"))
        .await?;
    let second = publish(s, &candidate(s, "pub_2", 3).await?, "Succeeded", "").await?;
    let written = second["status"]["retained"]
        .as_array()
        .and_then(|all| all.last()?["table"].as_str())
        .context("the old table")?;
    s.everywhere_gives("SHOW TABLES FROM {db} LIKE 'orders__retired%'", written).await?;

    s.on_first(&format!("INSERT INTO {{db}}.{written} (id) VALUES (7)")).await?;
    publish(s, &candidate(s, "pub_3", 4).await?.with(keep(0)), "Succeeded", "").await?;
    let blocked = cluster_condition(s, "ExpiryBlocked", Some("True")).await?;
    says(&json!(blocked), written)?;
    has_ids(s, written, "2 7").await?;
    s.spoilt = true;
    Ok(())
}

/// A plain table orders its writes and the creation of a candidate in whole seconds.
// proves: X-6
pub async fn tie(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    build(s, "orders", &[1]).await?;
    for _ in 0..3 {
        s.on_first("INSERT INTO {db}.orders (id) VALUES (5)").await?;
        desk.run(s, &["--query", &rows(1)], 0, "To undo it").await?;
    }
    let tied = "SELECT (SELECT max(modification_time) FROM system.parts WHERE database = '{db}' AND table = 'orders') \
                = (SELECT metadata_modification_time FROM system.tables WHERE database = '{db}' AND name = 'orders__pub_1')";
    for _ in 0..20 {
        s.on_first("DROP TABLE IF EXISTS {db}.orders__pub_1 SYNC").await?;
        s.on_first("INSERT INTO {db}.orders (id) VALUES (5)").await?;
        s.on_first("CREATE TABLE {db}.orders__pub_1 AS {db}.orders").await?;
        if s.on_first(tied).await? == "1" {
            break;
        }
    }
    s.on_first("INSERT INTO {db}.orders__pub_1 (id) VALUES (2)").await?;
    says(
        &publish(s, &s.publication(1), "Failed", "SUPERSEDED").await?["status"]["error"],
        "in the same second",
    )
}
