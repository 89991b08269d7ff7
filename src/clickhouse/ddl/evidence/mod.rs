//! Reads what became of ON CLUSTER statements. Every read of the DDL queue goes through [`EvidenceReader`]. Rule D-3.
//!
//! The reader chooses the server to ask.

pub(in crate::clickhouse) mod database_log;
pub(in crate::clickhouse) mod keeper;
mod queue_table;

use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use keeper::{At, KeeperQueue};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use publication_protocol::types::server_error::SYNTAX_ERROR;
use std::sync::atomic::{AtomicU64, Ordering};

/// Which of the operator's entries to read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Entries<'a> {
    /// The entries that have one of these tokens.
    WithTokens(&'a [CorrelationToken]),
    /// The entries that create a control table.
    Bootstraps,
    /// Every entry that has a token of the operator.
    All,
}

/// Reads DDL evidence through the endpoints of one connection.
pub(in crate::clickhouse) struct EvidenceReader<'a> {
    connection: &'a Connection,
    scans: Option<&'a AtomicU64>,
    keeper: Option<&'a KeeperQueue>,
}

impl<'a> EvidenceReader<'a> {
    pub(in crate::clickhouse) fn new(connection: &'a Connection) -> Self {
        Self { connection, scans: None, keeper: None }
    }

    /// Adds each scan of the queue to `scans`.
    pub(super) fn counted(self, scans: &'a AtomicU64) -> Self {
        Self { scans: Some(scans), ..self }
    }

    /// N-8: looks tokens up in Keeper first.
    pub(super) fn through(self, keeper: Option<&'a KeeperQueue>) -> Self {
        Self { keeper, ..self }
    }

    /// Reads from the first endpoint that can answer.
    pub(super) async fn entries(
        &self,
        cluster: &str,
        which: Entries<'_>,
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        let mut last = ReadFailure::Unavailable;
        for endpoint in self.connection.endpoints() {
            let answer = match (self.keeper, which) {
                (Some(keeper), Entries::WithTokens(tokens)) => {
                    keeper.entries(&At { reader: self, endpoint, cluster }, tokens).await
                }
                _ => self.in_table(endpoint, cluster, which).await,
            };
            match answer {
                Err(failure) if another_server_may_answer(failure) => last = failure,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// N-6: reads from exactly this server.
    pub(super) async fn entries_on(
        &self,
        server: &ServerUuid,
        cluster: &str,
        which: Entries<'_>,
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        let endpoint = self.connection.endpoint_of(server).await.ok_or(ReadFailure::Unavailable)?;
        self.in_table(endpoint, cluster, which).await
    }

    async fn in_table(
        &self,
        endpoint: &Endpoint,
        cluster: &str,
        which: Entries<'_>,
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        self.count_scan();
        queue_table::entries(self.connection, endpoint, cluster, which).await
    }

    /// Reads from the first endpoint that answers. The error has the label and the failure of the last endpoint.
    pub(in crate::clickhouse) async fn backlog(
        &self,
        cluster: &str,
    ) -> Result<Vec<Backlog>, (String, ReadFailure)> {
        self.count_scan();
        let mut last = None;
        for endpoint in self.connection.endpoints() {
            match queue_table::backlog(self.connection, endpoint, cluster).await {
                Ok(backlog) => return Ok(backlog),
                Err(failure) => last = Some((endpoint.label().to_owned(), failure)),
            }
        }
        last.map_or_else(|| Ok(Vec::new()), Err)
    }

    fn count_scan(&self) {
        if let Some(scans) = self.scans {
            scans.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// ClickHouse before 25.6 gives a syntax error when it cannot parse somebody else's entry. Any other failure would be
/// the same on every server.
fn another_server_may_answer(failure: ReadFailure) -> bool {
    failure.is_silence()
        || matches!(failure, ReadFailure::KeeperUnavailable | ReadFailure::Lacks(SYNTAX_ERROR))
}
