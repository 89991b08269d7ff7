//! Entries of a replica's replication queue that keep failing, such as fetches onto a full disk (B-8).

use crate::sql::parse::TableName;
use crate::types::remedies;
use crate::types::server_error::{NOT_ENOUGH_SPACE, server_error};

/// The error with which entries of one table keep failing on one replica. The server's message can contain row values, so
/// only its code is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueError {
    /// The label of the replica's endpoint.
    pub replica: String,
    /// The table whose queue has the entries.
    pub table: TableName,
    /// ClickHouse's error code.
    pub code: u32,
}

impl QueueError {
    /// An error with this code in the table's queue on that replica.
    pub fn new(replica: String, table: TableName, code: u32) -> Self {
        Self { replica, table, code }
    }

    /// Names the table, the replica and the error.
    pub fn message(&self) -> String {
        let Self { replica, table: TableName { database, table }, code } = self;
        format!(
            "the replication queue of {database}.{table} on {replica} keeps failing with {}",
            server_error(*code)
        )
    }

    /// What a person can do about it.
    pub fn remedy(&self) -> &'static str {
        if self.code == NOT_ENOUGH_SPACE { remedies::FULL_DISK } else { remedies::FAILING_QUEUE }
    }
}
