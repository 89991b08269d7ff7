//! Reads what a table still has of the parts that it had at some time (C-15).

use crate::clickhouse::sql::remains::remains;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::sql::parse::TableName;
use serde::Deserialize;

/// The active parts of a table on one server.
#[derive(Debug, Deserialize)]
pub(crate) struct Remains {
    /// It is the same on the servers that share their rows.
    pub copy: String,
    pub row_count: u64,
    /// A part has not been written since that time.
    pub has_older_part: bool,
    /// The first blocks are missing, and no older part shows that they were missing at that time too.
    pub has_gap: bool,
    /// A TTL or a mutation can have removed whole parts.
    pub may_lose_parts: bool,
}

/// Gives `None` unless every server answers.
pub(crate) async fn read(
    connection: &Connection,
    table: &TableName,
    then_seconds: i64,
) -> Option<Vec<Remains>> {
    let reads = &[remains(table, then_seconds)];
    let one = |endpoint| async move { Stack::read(connection, endpoint, reads).await?.rows::<Remains>() };
    let (servers, failures) = connection.at_each(one).await;
    failures.is_empty().then(|| servers.into_iter().flatten().collect())
}
