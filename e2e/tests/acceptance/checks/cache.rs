//! The query condition cache can hide rows from a query, because of what an earlier one has seen.

use super::{expect_results, with_check_user};
use crate::looks::TARGET;
use crate::publish::desk::Desk;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use serde_json::json;

/// It gives a row if the query that contains it may use the cache. 24.8 has no such setting.
const CACHE_IS_ON: &str =
    "SELECT 1 FROM system.settings WHERE name = 'use_query_condition_cache' AND value != '0'";

// proves: R-1
pub async fn is_off(s: &mut Stage) -> Result<()> {
    with_check_user(s, |_| {}).await?;
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5).with(json!({"checks": [{"name": "cache", "sql": CACHE_IS_ON}]}))).await?;
    let published = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_results(&published["status"]["checks"], &["cache Passed 0"])?;

    let query =
        format!("SELECT number AS id, 'new' AS value FROM numbers(7) WHERE id NOT IN ({CACHE_IS_ON})");
    Desk::new(s).await?.run(s, &["--query", &query], 0, "Loaded 7 rows").await?;
    expect("rows by replica", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![7; 2])
}
