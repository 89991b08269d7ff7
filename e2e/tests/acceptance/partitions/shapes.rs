//! Partitions on shards, in a table that is replicated to all, and in `Replicated` databases.

use super::{AFTER, BEFORE, command, expect_published, grant, succeeds, tables, usual};
use crate::looks::TARGET;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{EVERYWHERE, Lane, SHARDED};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::json;

/// Publishes with a twin and a check, while the first REPLACE of the target is lost, and rolls back.
async fn there_and_back(s: &mut Stage, engine: &str, loaders: &[usize]) -> Result<()> {
    tables(s, engine, loaders).await?;
    grant(s).await?;
    let of_target = format!("ALTER TABLE `{}`.`{TARGET}` ", s.database);
    let lost = s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Alter).containing(of_target))?;
    let more = json!({"retain": {"seconds": 3600}, "checks": [{"name": "key", "unique": ["id"]}]});
    succeeds(s, &usual(s, 4 * loaders.len() as u64).with(more)).await?;
    expect("lost statements", &lost.hits(), &1)?;
    expect_published(s, AFTER, 1).await?;
    let table = format!("{}.{TARGET}", s.database);
    let rollback = ["rollback", &table, "-n", SPACE, "--timeout", "3m"];
    // The rollback's twin has two partitions, and there 24.8 fails a statement that replaces more than one.
    if s.lane == Lane::V24_8 && s.replicated && loaders.len() > 1 {
        command(s, &rollback, "", 1).await?;
        return expect_published(s, AFTER, 1).await;
    }
    command(s, &rollback, "", 0).await?;
    expect_published(s, BEFORE, 1).await
}

// proves: T-3, T-5
pub async fn on_shards(s: &mut Stage) -> Result<()> {
    there_and_back(s, SHARDED, &[0, 2]).await?;
    s.fresh_database().await?;
    there_and_back(s, EVERYWHERE, &[0]).await
}

// proves: T-3, T-5
pub async fn replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    let loaders: Vec<usize> = s.env.cluster.shards().iter().map(|members| members[0]).collect();
    there_and_back(s, SHARDED, &loaders).await
}
