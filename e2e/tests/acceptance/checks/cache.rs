//! The query condition cache remembers where a query has found nothing, also if that query read only a sample.

use super::{expect_results, with_check_user};
use crate::looks::{CANDIDATE, TARGET};
use crate::publish::desk::Desk;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use serde_json::json;

/// Half of the rows of this table are bad. Afterwards, a server with the cache finds only some of them.
async fn build_and_sample(s: &Stage, table: &str) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    let definition = format!(
        "(id UInt64, value String) ENGINE = {SHARDED} ORDER BY id SAMPLE BY id SETTINGS index_granularity = 64"
    );
    cluster.create_table(db, table, &definition).await?;
    let rows = "SELECT cityHash64(number), if(number % 2, 'bad', 'good') FROM numbers(100000)";
    cluster.sql(0, &format!("INSERT INTO {db}.{table} {rows}")).await?;
    cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {db}.{table}")).await?;
    cluster
        .sql_everywhere(&format!("SELECT id FROM {db}.{table} SAMPLE 0.1 WHERE value = 'bad' FORMAT Null"))
        .await
}

// proves: R-1
pub async fn poisoned(s: &mut Stage) -> Result<()> {
    with_check_user(s, |_| {}).await?;
    build_and_sample(s, TARGET).await?;
    build_and_sample(s, CANDIDATE).await?;
    let check = json!({"name": "bad", "sql": "SELECT id FROM {candidate:Identifier} WHERE value = 'bad'"});
    s.env.publish(&s.publication(100_000).with(json!({"checks": [check]}))).await?;
    expect_results(&s.blocked("CHECK_FAILED").await?["status"]["checks"], &["bad Failed 50000"])?;
    s.env.control_plane.forget_publications().await?;

    let query = format!("SELECT id, value FROM {}.{CANDIDATE} WHERE value = 'bad'", s.database);
    Desk::new(s).await?.run(s, &["--query", &query], 0, "Loaded").await?;
    expect("rows by replica", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![50_000; 2])
}
