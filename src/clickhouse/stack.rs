//! Several reads of one server in one request.
//!
//! A server spends about as long on a request as on two reads of a system table, and twice as long on a read in a scalar
//! subquery. So reads that need no order are the branches of one UNION ALL, and their rows are sorted out here.

use super::rows::rows;
use super::sql::{self, Inner};
use super::transport::Endpoint;
use super::transport::connection::Connection;
use publication_protocol::identity::ServerUuid;
use publication_protocol::ports::{ReadFailure, Silence};
use publication_protocol::unstable::server_error::TOO_MANY_ROWS_OR_BYTES;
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
        let (server, rows) = match connection.read::<StackedRow>(endpoint, &sql::stacked(reads)).await {
            // An answer without rows does not say whose it is (B-2), and a profile may allow only few rows.
            Err(ReadFailure::Malformed | ReadFailure::NoAnswer(Silence::Server(TOO_MANY_ROWS_OR_BYTES))) => {
                connection.read(endpoint, &sql::stacked_in_one_row_each(reads)).await?
            }
            found => found?,
        };
        let mut stack = Self { server, version: String::new(), reads: vec![Vec::new(); reads.len()].into() };
        for row in rows {
            stack.version = row.version;
            if let Some(rows) = stack.reads.get_mut(usize::from(row.of_read)) {
                rows.extend(row.as_json.split('\n').map(str::to_owned));
            }
        }
        Ok(stack)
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
