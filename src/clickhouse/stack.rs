//! Several reads of one server in one request.
//!
//! A server spends about as long on a request as on two reads of a system table, and twice as long on a read in a scalar
//! subquery. So reads that need no order are the branches of one UNION ALL, and their rows are sorted out here. Reads
//! that begin at the same moment, as under `join`, need no order either, and share their request.

use super::rows::rows;
use super::sql::{self, Inner, Sql};
use super::transport::Endpoint;
use super::transport::batch::{Answer, Waiting};
use super::transport::connection::Connection;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{
    TIMEOUT_EXCEEDED, TOO_MANY_ROWS_OR_BYTES, TOO_MANY_SIMULTANEOUS_QUERIES,
};
use serde::de::DeserializeOwned;
use std::collections::VecDeque;

rows! {
    /// [`sql::stacked`]
    StackedRow of "the system tables" {
        version: String,
        of_read: u8,
        as_json: String,
    }
}

/// Parses the rows of one read as they arrive, because their text from all servers at once would take too much memory.
pub(super) trait LargeRead: Default {
    /// Its position among the reads.
    const AT: Option<u8>;

    fn take_in(&mut self, json: &str);
}

impl LargeRead for () {
    const AT: Option<u8> = None;

    fn take_in(&mut self, _: &str) {}
}

/// The rows that have arrived, by their read.
#[derive(Default)]
struct Sorted<L> {
    version: String,
    reads: Vec<Vec<String>>,
    large: L,
}

impl<L: LargeRead> Extend<StackedRow> for Sorted<L> {
    fn extend<I: IntoIterator<Item = StackedRow>>(&mut self, rows: I) {
        for row in rows {
            self.version = row.version;
            let (at, lines) = (usize::from(row.of_read), row.as_json.split('\n'));
            if L::AT == Some(row.of_read) {
                lines.for_each(|line| self.large.take_in(line));
            } else {
                self.reads.resize(self.reads.len().max(at + 1), Vec::new());
                self.reads[at].extend(lines.map(str::to_owned));
            }
        }
    }
}

/// What one server answered to each read.
pub(super) struct Stack {
    pub(super) server: ServerUuid,
    pub(super) version: String,
    reads: VecDeque<Vec<String>>,
}

impl From<Answer> for Stack {
    fn from(Answer { server, version, reads }: Answer) -> Self {
        Self { server, version, reads: reads.into() }
    }
}

impl Stack {
    /// The server refuses or answers these reads as a whole, whatever becomes of others in the same request.
    pub(super) async fn read(
        connection: &Connection,
        endpoint: &Endpoint,
        reads: &[Inner],
    ) -> Result<Self, ReadFailure> {
        let (batch, answer) = connection.batches.join(endpoint.label(), reads).await;
        send_together(connection, endpoint, batch).await;
        match answer.await {
            Ok(answer) => answer.map(Self::from),
            Err(_) => Ok(Self::read_with::<()>(connection, endpoint, reads).await?.0),
        }
    }

    /// Reads in a request of its own. `L` gets the rows of its read, which has none in the stack.
    pub(super) async fn read_with<L: LargeRead>(
        connection: &Connection,
        endpoint: &Endpoint,
        reads: &[Inner],
    ) -> Result<(Self, L), ReadFailure> {
        let read =
            |sql: Sql| async move { connection.read_into::<StackedRow, Sorted<L>>(endpoint, &sql).await };
        let (server, mut sorted) = match read(sql::stacked(reads)).await {
            // An answer without rows does not say whose it is (B-2), and a profile may allow only few rows.
            Err(ReadFailure::Malformed | ReadFailure::NoAnswer(Silence::Server(TOO_MANY_ROWS_OR_BYTES))) => {
                read(sql::stacked_in_one_row_each(reads)).await?
            }
            found => found?,
        };
        sorted.reads.resize(reads.len(), Vec::new());
        Ok((Self { server, version: sorted.version, reads: sorted.reads.into() }, sorted.large))
    }

    /// The reads of both, this one's first.
    pub(super) fn then(mut self, mut other: Self) -> Self {
        self.reads.append(&mut other.reads);
        self
    }

    /// The rows of the next read, or none after the last. Columns are matched by position.
    pub(super) fn rows<T: DeserializeOwned>(&mut self) -> Result<Vec<T>, ReadFailure> {
        let rows = self.reads.pop_front().unwrap_or_default();
        rows.iter().map(|row| serde_json::from_str(row).map_err(|_| ReadFailure::Malformed)).collect()
    }
}

/// Sends the reads of several callers in one request. A caller that is alone gets no answer, and neither do those of a request that
/// the server refuses, so that each then learns whether its own reads were the cause.
async fn send_together(connection: &Connection, endpoint: &Endpoint, batch: Vec<Waiting>) {
    if batch.len() < 2 {
        return;
    }
    let reads = Vec::from_iter(batch.iter().flat_map(|it| it.reads.iter().cloned()));
    let mut found = Stack::read_with::<()>(connection, endpoint, &reads).await;
    for Waiting { reads, answer, .. } in batch {
        let own = match &mut found {
            Ok((Stack { server, version, reads: rows }, ())) => Ok(Answer {
                server: server.clone(),
                version: version.clone(),
                reads: rows.drain(..reads.len()).collect(),
            }),
            Err(failure) if is_worth_splitting(*failure) => return,
            Err(failure) => Err(*failure),
        };
        // The caller may have been dropped meanwhile.
        let _ = answer.send(own);
    }
}

/// Whether the reads may do better on their own, or show which of them failed.
fn is_worth_splitting(failure: ReadFailure) -> bool {
    match failure {
        ReadFailure::NoAnswer(Silence::Server(code)) => {
            !matches!(code, TIMEOUT_EXCEEDED | TOO_MANY_SIMULTANEOUS_QUERIES)
        }
        failure => !failure.is_silence(),
    }
}
