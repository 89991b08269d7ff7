//! G-7: the asynchronous inserts that a swap has made the server fail.
//!
//! From ClickHouse 25.8, an insert that is queued for the old table fails at its flush, and reaches neither table. A client with
//! `wait_for_async_insert = 0` was told long before that it had succeeded.

use super::read_failures;
use crate::observation::failure::ReadFailure;
use crate::record::{LOST_WRITER_BYTES_MAX, Record};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// It covers the time of the request, and the difference between the clocks of two operators.
const MARGIN_SECONDS: u64 = 60;

/// Which failed flushes count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostInsertsAsk {
    pub target: TableName,
    /// The UUIDs of the old table, one of which the server's error names.
    pub old_uuids: BTreeSet<String>,
    /// The swap is at most this old. A server counts that back by its own clock.
    pub age_seconds: u64,
}

impl LostInsertsAsk {
    pub(crate) fn of(record: &Record, now_ms: u64) -> Self {
        let names = &record.payload.names;
        let old = record.tables().into_iter().filter_map(|tables| tables.predecessor);
        Self {
            target: TableName { database: names.database.clone(), table: names.target.clone() },
            old_uuids: old.map(|table| table.uuid.to_string()).collect(),
            age_seconds: now_ms.saturating_sub(record.payload.prepared_ms) / 1_000 + MARGIN_SECONDS,
        }
    }
}

/// What all replicas tell.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LostInserts {
    /// One list for each server that has lost an insert. It has the clients that have inserted into the target there without waiting,
    /// as far as the query log shows them.
    pub servers: Vec<Vec<Client>>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
pub struct Client {
    pub user: String,
    /// The name that the client gives itself, if any.
    pub program: String,
}

impl LostInserts {
    /// Names the clients, if an insert was lost. Fails unless every replica has answered.
    pub(crate) fn writer(&self) -> Result<Option<String>, Finding> {
        read_failures(&self.failures).map_or(Ok(()), Err)?;
        let name = |Client { user, program }: &Client| match program.as_str() {
            "" => format!("user {user}"),
            program => format!("user {user} with {program}"),
        };
        let names = Vec::from_iter(BTreeSet::from_iter(self.servers.iter().flatten()).into_iter().map(name));
        let names =
            if names.is_empty() { "a client that no query log names".to_owned() } else { names.join(" or ") };
        Ok((!self.servers.is_empty()).then(|| printable(&names, LOST_WRITER_BYTES_MAX)))
    }
}
