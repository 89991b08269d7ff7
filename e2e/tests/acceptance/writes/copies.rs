//! The old table that is kept by default, who may read it (B-12), and the views that keep the old rows' sums (N-10).

use super::{build, candidate, has_ids, publish, retired, says, statement};
use crate::rollback::{command, keep};
use crate::sets::kind::ended;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::poll::{Seen, eventually};
use serde_json::json;

/// Waits until the retired tables have these ids, one each.
async fn keeps(s: &Stage, ids: &str) -> Result<()> {
    let all =
        "SELECT arrayStringConcat(arraySort(groupArray(id)), ' ') FROM merge('{db}', '^orders__retired_')";
    eventually(SOON, "the retained tables", || async {
        let found = s.on_first(all).await.unwrap_or_else(|error| error.to_string());
        Ok(Seen::when(found == ids, found))
    })
    .await
}

// proves: R-9
pub async fn kept_by_default(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[]).await?;
    publish(s, &candidate(s, "pub_1", 1).await?, "Succeeded", "").await?;
    expect("tables kept of an empty one", &retired(s).await?.len(), &0)?;
    for id in [2, 3] {
        publish(s, &candidate(s, &format!("pub_{id}"), id).await?, "Succeeded", "").await?;
        keeps(s, &(id - 1).to_string()).await?;
    }
    command(s, "rollback", &[], 0).await?;
    has_ids(s, "orders", "2").await?;
    for id in [4, 5, 6, 7] {
        publish(s, &candidate(s, &format!("pub_{id}"), id).await?.with(keep(3600)), "Succeeded", "").await?;
    }
    keeps(s, "2 4 5 6").await?;

    let eighth = candidate(s, "pub_8", 8).await?;
    s.on_first(statement(&publish(s, &eighth, "Blocked", "TARGET_INVALID").await?, "DROP TABLE")?).await?;
    publish(s, &Publication { name: format!("{}-again", eighth.name), ..eighth }, "Succeeded", "").await?;
    keeps(s, "4 5 6 7").await
}

/// Otherwise the copies would pile up.
// proves: R-9, G-3
pub async fn too_large(s: &mut Stage) -> Result<()> {
    s.restart_servers_with("<max_table_size_to_drop>1</max_table_size_to_drop>").await?;
    s.spoilt = true;
    build(s, "orders", &[1]).await?;
    let blocked = publish(s, &candidate(s, "pub_1", 2).await?, "Blocked", "CAPABILITY_MISSING").await?;
    says(&blocked["status"]["error"], "max_table_size_to_drop")?;
    has_ids(s, "orders", "1").await
}

// proves: X-6
pub async fn detached_parts(s: &mut Stage) -> Result<()> {
    build(s, "orders", &[1, 1001]).await?;
    has_ids(s, "orders", "1 1001").await?;
    s.on_first("ALTER TABLE {db}.orders DETACH PARTITION 1 SETTINGS alter_sync = 2").await?;
    let first = candidate(s, "pub_1", 2).await?;
    says(&publish(s, &first, "Blocked", "TARGET_INVALID").await?["status"]["error"], "has detached parts")?;
    let discarding = Publication { name: format!("{}-discarding", first.name), ..first }
        .with(json!({"discardWrites": true}));
    publish(s, &discarding, "Succeeded", "").await.map(drop)
}

// proves: B-12
pub async fn hidden_rows(s: &mut Stage) -> Result<()> {
    let everywhere = async |sql: &str| s.env.cluster.sql_everywhere(&sql.replace("{db}", &s.database)).await;
    build(s, "orders", &[1]).await?;
    everywhere("CREATE USER OR REPLACE tenant").await?;
    everywhere("GRANT SELECT ON {db}.* TO tenant").await?;

    let first = candidate(s, "pub_1", 2).await?;
    everywhere("CREATE ROW POLICY own ON {db}.orders, {db}.orders__pub_1 USING id > 5 TO tenant").await?;
    says(
        &publish(s, &first, "Blocked", "DEPENDENTS_PRESENT").await?["status"]["error"],
        "under their retired name",
    )?;
    publish(
        s,
        &Publication { name: format!("{}-dropping", first.name), ..first }.with(keep(0)),
        "Succeeded",
        "",
    )
    .await?;
    everywhere("DROP ROW POLICY own ON {db}.orders, {db}.orders__pub_1").await?;

    // A policy from after the publication does not block its rollback.
    publish(s, &candidate(s, "pub_wrong", 9).await?, "Succeeded", "").await?;
    everywhere("CREATE ROW POLICY own ON {db}.orders USING id > 5 TO tenant").await?;
    command(s, "rollback", &[], 0).await?;
    everywhere("DROP ROW POLICY own ON {db}.orders").await?;

    everywhere("REVOKE SELECT(value) ON {db}.orders FROM tenant").await?;
    let second = candidate(s, "pub_2", 3).await?;
    everywhere("REVOKE SELECT(value) ON {db}.orders__pub_2 FROM tenant").await?;
    says(
        &publish(s, &second, "Blocked", "DEPENDENTS_PRESENT").await?["status"]["error"],
        "REVOKE from tenant",
    )?;
    has_ids(s, "orders", "2").await?;
    // 24.8 has no grants on a prefix.
    if s.lane != Lane::V24_8 {
        everywhere("REVOKE SELECT ON {db}.orders* FROM tenant").await?;
        publish(s, &Publication { name: format!("{}-covered", second.name), ..second }, "Succeeded", "")
            .await?;
    }
    everywhere("DROP USER tenant").await
}

// proves: N-10
pub async fn stale_views(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"])).await?;
    build(s, "orders", &[1]).await?;
    build(s, "rollup", &[1]).await?;
    s.create("MATERIALIZED VIEW", "feeds", "TO {db}.rollup AS SELECT id, value FROM {db}.orders").await?;
    let first = candidate(s, "pub_1", 2).await?;
    let blocked = publish(s, &first, "Blocked", "DEPENDENTS_PRESENT").await?;
    ["feeds", "StaleViews", "backfill"]
        .iter()
        .try_for_each(|words| says(&blocked["status"]["error"], words))?;
    has_ids(s, "orders", "1").await?;
    let accepting = Publication { name: format!("{}-accepting", first.name), ..first }
        .with(json!({"accept": ["StaleViews"]}));
    publish(s, &accepting, "Succeeded", "").await?;
    command(s, "rollback", &["--accept", "StaleViews"], 0).await?;

    // A set that has the view's table needs nothing.
    let orders = candidate(s, "pub_2", 3).await?;
    build(s, "rollup__pub_2", &[3]).await?;
    let rollup = Publication { target: "rollup".into(), ..orders.clone() }.candidate("rollup__pub_2");
    s.env.apply(&manifests::set(&s.database, &[orders, rollup])).await?;
    ended(s, &s.database, "Succeeded").await?;
    has_ids(s, "rollup", "3").await
}
