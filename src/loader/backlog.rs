//! Tells whether a replica has the rows that its other replicas had at some moment.

use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;

/// A row of `system.replicas`.
#[derive(Clone, Deserialize)]
pub(crate) struct Backlog {
    pub table: String,
    pub server: String,
    pub host: String,
    /// The replicas of one table have the same.
    pub keeper_path: String,
    pub read_only: u8,
    /// These parts still wait for a mutation.
    pub unmutated_parts: u64,
    now: u64,
    log_pointer: u64,
    log_max_index: u64,
    absolute_delay: u64,
    /// When the oldest insert that it has not fetched was made; 0 if there is none.
    oldest_insert: u64,
    /// Replaced and dropped partitions, for example. Merges change no rows, and a mutation is not finished for anybody.
    other_entries: i64,
}

impl Backlog {
    /// Gives the query for one server. It has no row for a table that is not replicated.
    pub(crate) fn select(table: &TableName) -> String {
        Self::select_where(&format!(
            "database = {} AND table = {}",
            literal(&table.database),
            literal(&table.table)
        ))
    }

    pub(crate) fn select_where(condition: &str) -> String {
        format!(
            "SELECT table, toString(serverUUID()) AS server, concat(hostName(), ':', toString(tcpPort())) AS host, \
             concat(zookeeper_name, ':', zookeeper_path) AS keeper_path, is_readonly AS read_only, \
             part_mutations_in_queue AS unmutated_parts, toUInt32(now()) AS now, \
             log_pointer, log_max_index, absolute_delay, toUInt32(inserts_oldest_time) AS oldest_insert, \
             queue_size - inserts_in_queue - merges_in_queue - part_mutations_in_queue AS other_entries \
             FROM system.replicas WHERE {condition}"
        )
    }

    /// Whether the replica still lacks something that was in the log at its `first` read.
    /// The pointer moves before the queue shows the entries, so only the second answer of false in a row is certain.
    pub(crate) fn lacks_rows_of(&self, first: &Self) -> bool {
        let has_entry =
            self.log_pointer > first.log_max_index || (first.log_max_index == 0 && self.absolute_delay == 0);
        !has_entry || self.other_entries > 0 || (1..=first.now).contains(&self.oldest_insert)
    }
}
