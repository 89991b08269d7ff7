//! Several reads of one server in one request.
//!
//! A server spends about as long on a request as on two reads of a system table, and twice as long on a read in a scalar
//! subquery. So reads that need no order are the branches of one UNION ALL, and their rows are sorted out here.

use super::rows::rows;
use super::sql::{self, Inner, Sql};
use super::transport::Endpoint;
use super::transport::connection::Connection;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::TOO_MANY_ROWS_OR_BYTES;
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

impl Stack {
    /// The server refuses or answers the reads as a whole.
    pub(super) async fn read(
        connection: &Connection,
        endpoint: &Endpoint,
        reads: &[Inner],
    ) -> Result<Self, ReadFailure> {
        Ok(Self::read_with::<()>(connection, endpoint, reads).await?.0)
    }

    /// The same, but `L` gets the rows of its read, which has none in the stack.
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
