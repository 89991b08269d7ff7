//! What a rebuild has cost, by the servers' own logs.

use crate::rebuild::bed::USER;
use crate::rebuild::scale::query_log::at_most;
use crate::rebuild::trial::Trial;
use publication_e2e::Result;
use publication_e2e::error::Context;
use serde::Deserialize;

#[derive(Deserialize)]
pub struct Bill {
    pub read_rows: u64,
    /// These are the rows of the inserted parts. The query log counts a row twice if `cluster()` keeps it on its shard.
    written_rows: u64,
    /// This counts the operator's own queries of the tables too.
    largest_read_in_the_pause: u64,
    largest_query_in_the_pause: String,
    mutated_in_the_target: u64,
    mutated_in_the_candidate: u64,
}

/// The UUIDs, which stay with the tables through the switch.
pub struct Tables {
    target: String,
    candidate: String,
}

impl Bill {
    pub async fn tables(trial: &Trial<'_>) -> Result<Tables> {
        let uuid = async |name: &str| {
            let query =
                format!("SELECT uuid FROM system.tables WHERE database = '{{db}}' AND name = '{name}'");
            trial.sql(&query).await.map(|it| it.trim().to_owned())
        };
        Ok(Tables { target: uuid(&trial.target).await?, candidate: uuid(&trial.candidate).await? })
    }

    pub async fn of(trial: &Trial<'_>, Tables { target, candidate }: &Tables) -> Result<Self> {
        trial.stage.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
        let log = format!(
            "clusterAllReplicas(main, system.query_log) WHERE type != 'QueryStart' AND query LIKE '%{{db}}%{}%'",
            trial.target
        );
        let mutated = |uuid: &str| {
            format!(
                "(SELECT sum(ProfileEvents['MutatedUncompressedBytes']) FROM clusterAllReplicas(main, system.part_log) \
                 WHERE event_type = 'MutatePart' AND table_uuid = '{uuid}')"
            )
        };
        let query = format!(
            "WITH (SELECT max(event_time_microseconds) FROM {log} AND query LIKE 'ALTER TABLE %`{}` MODIFY SETTING max_parts_in_total = \\'0\\'%') AS paused, \
             (SELECT max(event_time_microseconds) FROM {log} AND query LIKE '%EXCHANGE TABLES%' AND query_kind = 'Rename') AS switched, \
             (SELECT sum(read_rows) FROM {log} AND user = '{USER}' AND is_initial_query) AS read, \
             (SELECT sum(rows) FROM clusterAllReplicas(main, system.part_log) WHERE event_type = 'NewPart' \
             AND database = '{{db}}' AND table = '{}') AS written, \
             (SELECT max((read_rows, query)) FROM {log} AND user != currentUser() \
             AND event_time_microseconds BETWEEN paused AND switched AND arrayExists(it -> startsWith(it, '{{db}}.'), tables)) AS largest \
             SELECT read AS read_rows, written AS written_rows, largest.1 AS largest_read_in_the_pause, largest.2 AS largest_query_in_the_pause, \
             {} AS mutated_in_the_target, {} AS mutated_in_the_candidate WHERE paused BETWEEN 1 AND switched \
             SETTINGS output_format_json_quote_64bit_integers = 0, prefer_column_name_to_alias = 1 FORMAT JSONEachRow",
            trial.target,
            trial.candidate,
            mutated(target),
            mutated(candidate),
        );
        serde_json::from_str(&trial.sql(&query).await?)
            .context("the logs, which must show the pause and the switch")
    }

    pub fn summary(&self) -> String {
        format!(
            "{} rows read, {} written, at most {} read by a query of the pause; {} bytes mutated in the target, {} in the candidate",
            self.read_rows,
            self.written_rows,
            self.largest_read_in_the_pause,
            self.mutated_in_the_target,
            self.mutated_in_the_candidate
        )
    }

    /// The table had so many rows at first. Its large parts have about a tenth of them each, or more.
    pub fn is_fair(&self, rows: u64) -> Result<()> {
        at_most("the first rows, against those written,", rows * 99 / 100, self.written_rows)?;
        at_most("rows written", self.written_rows, rows * 13 / 10)?;
        let largest = format!("rows read in the pause by {}", self.largest_query_in_the_pause);
        at_most(&largest, self.largest_read_in_the_pause, rows / 10)?;
        at_most(
            "bytes mutated in the candidate",
            self.mutated_in_the_candidate,
            3 * self.mutated_in_the_target,
        )
    }
}
