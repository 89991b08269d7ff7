//! a table that is not replicated needs the part log and the query log.

use super::judge::named;
use crate::api::PublicationCluster;
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::logs;
use crate::presentation::note::Note;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;

/// No note if every server has both logs, or if authors can reach no such table.
pub(super) async fn check(connection: &Connection, object: &PublicationCluster) -> Option<Note> {
    let allowed = || object.spec.access.iter().flat_map(|entry| &entry.databases);
    let plain = logs::plain_tables(connection).await;
    let example = plain.iter().find(|table| allowed().any(|pattern| pattern.matches(&table.database)))?;
    let message = format!(
        "{}, so every publication of a table that is not replicated is blocked, for example of {}.{}",
        logs::missing(connection).await?,
        example.database,
        example.table
    );
    Some(named(
        "server settings",
        &Rule::X6.warns(ErrorCode::CapabilityMissing, message).remedied(logs::TURN_ON),
        false,
    ))
}
