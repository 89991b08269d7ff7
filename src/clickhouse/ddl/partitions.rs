//! T-3, T-5: the settings that a statement about partitions needs. A server refuses those it does not know, so it is asked first.

use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::{Sql, partitions as sql};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse::TableName;

/// Without it, newer servers stop a statement at the first partition that the source lacks.
const EMPTY_SOURCE: &str = "allow_replace_partition_from_empty_source";
/// Any ALTER checks the keys and indexes of its table again.
const CHECKED_AGAIN: [&str; 3] =
    ["allow_suspicious_indices", "allow_suspicious_primary_key", "allow_suspicious_ttl_expressions"];
const ZONE: &str = "session_timezone";
pub(in crate::clickhouse) const FLATTEN: &str = "flatten_nested";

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
    let allowing = async |wanted: &[&str]| {
        let known = names(connection, endpoint, &sql::changeable(wanted, false)).await?;
        Ok(known.into_iter().map(|name| (name, "1".to_owned())).collect())
    };
    match statement {
        Local::ReplacePartitions { .. } => allowing(&[EMPTY_SOURCE]).await,
        Local::Settings(..) => allowing(&CHECKED_AGAIN).await,
        Local::CreateTwin { of, uuid, .. } => {
            settings_of_a_copy(connection, endpoint, of, uuid.is_none()).await
        }
        _ => Ok(Vec::new()),
    }
}

/// The settings that allow experimental or suspicious parts of a definition, as far as this user may change them.
pub(in crate::clickhouse) async fn permissions(
    connection: &Connection,
    endpoint: &Endpoint,
) -> Result<Vec<String>, ReadFailure> {
    names(connection, endpoint, &sql::changeable(&[""], true)).await
}

/// Under these settings, the server accepts the definition of this table again, and gives it the same meaning.
pub(in crate::clickhouse) async fn settings_of_a_copy(
    connection: &Connection,
    endpoint: &Endpoint,
    of: &TableName,
    in_replicated_database: bool,
) -> Result<Vec<(String, String)>, ReadFailure> {
    let query = sql::changeable(&[ZONE, FLATTEN], true);
    let mut known = names(connection, endpoint, &query).await?;
    // A Replicated database passes text and settings on to its other replicas, which may run another version.
    for other in connection.endpoints().iter().filter(|_| in_replicated_database) {
        let its = names(connection, other, &query).await?;
        known.retain(|name| its.contains(name));
    }
    let column = names(connection, endpoint, &sql::zoneless_column(of)).await?;
    let mut zone = String::new();
    if !column.is_empty() {
        zone = names(connection, endpoint, &sql::zones(of, &column)).await?.concat();
    }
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

/// A `Replicated` database runs one CREATE on every server, and stalls on one that lacks a table setting.
pub(in crate::clickhouse) async fn all_know(connection: &Connection, setting: &str) -> bool {
    let query = sql::table_setting(setting);
    let (known, failures) = connection.at_each(|endpoint| names(connection, endpoint, &query)).await;
    failures.is_empty() && known.iter().all(|names| !names.is_empty())
}
