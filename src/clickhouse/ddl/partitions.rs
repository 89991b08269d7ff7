//! T-3, T-5: the settings that a statement about partitions needs. A server refuses those it does not know, so it is asked first.

use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::{Sql, partitions as sql};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::authority::local::Local;
use publication_protocol::ports::ReadFailure;

/// Without it, newer servers stop a statement at the first partition that the source lacks.
const EMPTY_SOURCE: &str = "allow_replace_partition_from_empty_source";
const ZONE: &str = "session_timezone";
const FLATTEN: &str = "flatten_nested";

rows! {
    /// [`sql::zones`], [`sql::zoneless_column`], [`sql::changeable`]
    NamesRow of "the time zones and settings for partitions" {
        names: Vec<String>,
    }
}

pub(in crate::clickhouse) async fn names(
    connection: &Connection,
    endpoint: &Endpoint,
    query: &Sql,
) -> Result<Vec<String>, ReadFailure> {
    let row = connection.read::<NamesRow>(endpoint, query).await?.1.pop();
    row.map(|row| row.names).ok_or(ReadFailure::Malformed)
}

pub(super) async fn settings(
    connection: &Connection,
    endpoint: &Endpoint,
    statement: &Local,
) -> Result<Vec<(String, String)>, ReadFailure> {
    let mut zone = String::new();
    let known = match statement {
        Local::ReplacePartitions { .. } => {
            names(connection, endpoint, &sql::changeable(&[EMPTY_SOURCE], false)).await?
        }
        Local::CreateTwin { of, uuid, .. } => {
            let query = sql::changeable(&[ZONE, FLATTEN], true);
            let mut known = names(connection, endpoint, &query).await?;
            // A Replicated database passes text and settings on to its other replicas, which may run another version.
            for other in connection.endpoints().iter().filter(|_| uuid.is_none()) {
                let its = names(connection, other, &query).await?;
                known.retain(|name| its.contains(name));
            }
            let column = names(connection, endpoint, &sql::zoneless_column(of)).await?;
            if !column.is_empty() {
                zone = names(connection, endpoint, &sql::zones(of, &column)).await?.concat();
            }
            known
        }
        _ => Vec::new(),
    };
    let with_value = |name: String| {
        let value = match name.as_str() {
            ZONE => &zone,
            FLATTEN => "0",
            _ => "1",
        };
        (name, value.to_owned())
    };
    Ok(known.into_iter().map(with_value).collect())
}
