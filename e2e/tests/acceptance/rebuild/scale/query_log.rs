//! What the statements of the `rebuildUser` have cost, by the servers' own account.

use crate::rebuild::bed::USER;
use crate::rebuild::trial::Trial;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};
use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub struct Work {
    statements: u64,
    /// This and `largest_read` leave out the comparison of a merging engine, which reads whole partitions.
    pub read_rows: u64,
    pub written_rows: u64,
    pub largest_read: u64,
    pub peak_memory: u64,
    pub longest_ms: u64,
}

impl Work {
    pub async fn of(trial: &Trial<'_>) -> Result<Self> {
        Self::since(trial, 0).await
    }

    /// The statements on the trial's tables that ended after this [`now`], on all servers.
    pub async fn since(trial: &Trial<'_>, microsecond: u64) -> Result<Self> {
        trial.stage.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
        let query = format!(
            "WITH if(query LIKE '%__our_differs%', 0, log.read_rows) AS read \
             SELECT count() AS statements, sum(read) AS read_rows, sum(log.written_rows) AS written_rows, \
             max(read) AS largest_read, max(memory_usage) AS peak_memory, max(query_duration_ms) AS longest_ms \
             FROM clusterAllReplicas(main, system.query_log) AS log \
             WHERE user = '{USER}' AND type != 'QueryStart' AND query LIKE '%{{db}}%{}%' \
             AND toUnixTimestamp64Micro(event_time_microseconds) > {microsecond} \
             SETTINGS output_format_json_quote_64bit_integers = 0 FORMAT JSONEachRow",
            trial.target
        );
        let work: Self = serde_json::from_str(&trial.sql(&query).await?).context("the query log")?;
        if work.statements == 0 {
            return Err(Error::other(&trial.target, "the query log has no statement of its rebuild"));
        }
        Ok(work)
    }
}

pub async fn now(trial: &Trial<'_>) -> Result<u64> {
    trial.sql("SELECT toUnixTimestamp64Micro(now64(6))").await?.trim().parse().context("the server's time")
}

pub fn at_most(what: &str, found: u64, limit: u64) -> Result<()> {
    if found <= limit {
        Ok(())
    } else {
        Err(Error::other(what, format!("found {found}, expected at most {limit}")))
    }
}
