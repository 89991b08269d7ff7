//! What a server or its Keeper leaves out of an answer, without an error.

use crate::admission::busy::{held_by, succeeded};
use crate::case::{Case, case};
use crate::looks::{CANDIDATE, TARGET};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::proxy::Overlay;

pub const CASES: &[Case] = &[
    case("hidden_writers_under_a_row_policy", 2, |s| Box::pin(row_policy(s))),
    case("hidden_commit_on_clickhouse_keeper", 2, |s| Box::pin(late_commit(s))),
];

// proves: B-4, N-2
async fn row_policy(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    for policy in [
        "own ON system.processes USING user = currentUser() TO ALL".to_owned(),
        format!("others ON system.tables USING 0 TO ALL EXCEPT {PUBLISHER}, harness"),
        "own ON system.query_log USING user = currentUser() TO ALL EXCEPT harness".to_owned(),
    ] {
        s.env.cluster.sql(1, &format!("CREATE ROW POLICY {policy}")).await?;
    }
    s.env.publish(&s.publication(5)).await?;
    held_by(s, "ACCESS_DENIED", "hides rows of system.processes from").await?;
    s.env
        .cluster
        .sql(1, &format!("CREATE ROW POLICY exempt ON system.processes USING 1 TO {PUBLISHER}"))
        .await?;
    succeeded(s).await?;
    s.published(5).await
}

/// ClickHouse Keeper leaves a partition's `pzxid` at the time when a statement got its block number. No test can hold a statement
/// between that and its commit. So the proxy shows a time before the candidate was created, while the replication log is the real one.
// proves: X-6
async fn late_commit(s: &mut Stage) -> Result<()> {
    let nodes = Overlay::table(
        "system.zookeeper",
        "*, czxid, pzxid, mzxid, ctime, cversion, numChildren, dataLength",
    );
    s.env.overlay(&nodes.change("endsWith(path, '/block_numbers')", &[("pzxid", "czxid")]));
    for (late, outcome, rows) in [
        ("INSERT INTO {db}.orders VALUES (7, '')", "Failed", 4),
        ("ALTER TABLE {db}.orders DROP PARTITION tuple() SETTINGS alter_sync = 2", "Failed", 0),
        ("SELECT 1", "Succeeded", 5),
    ] {
        s.fresh_database().await?;
        let (cluster, database) = (&s.env.cluster, &s.database);
        cluster.table_with_rows(database, TARGET, 3, 0).await?;
        cluster.table_with_rows(database, CANDIDATE, 5, 100).await?;
        s.on_first(late).await?;
        // The entry of a merge is no write.
        cluster.sql(0, &format!("OPTIMIZE TABLE {database}.{TARGET} FINAL SETTINGS alter_sync = 2")).await?;
        s.env.publish(&s.publication(5)).await?;
        s.env.wait_outcome(SPACE, &s.name(), outcome, SOON).await?;
        expect("rows of the target", &cluster.counts(database, TARGET).await?, &vec![rows; 2])?;
    }
    Ok(())
}
