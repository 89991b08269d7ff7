//! Y-6: tables that refuse inserts because they have the mark of a pause that is over, as after the RESTORE of a backup from a pause.

use super::judge::plain;
use crate::api::PublicationCluster;
use crate::clickhouse::rebuild::Servers;
use crate::clickhouse::{Authority, Connection};
use crate::controller::last_paused;
use crate::presentation::note::{Level, Note};
use publication_protocol::driver::rebuild::port::Tables;
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::identity::{CANDIDATE_INFIX, RETIRED_INFIX};
use publication_protocol::types::rule::Rule;
use std::collections::BTreeSet;
use std::sync::Arc;

const CHECK: &str = "tables";

/// A server or a control table that cannot be read has its own check.
pub(super) async fn checks(connection: &Arc<Connection>, object: &PublicationCluster) -> Vec<Note> {
    let servers = Servers::new(Arc::clone(connection));
    let mut paused = servers.paused_tables().await.unwrap_or_default();
    paused.retain(|it| {
        let is_allowed =
            object.spec.access.iter().flat_map(|entry| &entry.databases).any(|db| db.matches(&it.database));
        is_allowed && ![CANDIDATE_INFIX, RETIRED_INFIX].iter().any(|infix| it.table.contains(infix))
    });
    if paused.is_empty() {
        return Vec::new();
    }
    // Resetting the mark during a switch would let rows into the old table.
    let record = last_paused(&Authority::new(Arc::clone(connection))).await;
    if !record.is_ok_and(|it| it.is_none_or(|record| !record.stage.may_pause())) {
        return Vec::new();
    }
    // A pause may have ended since the first read.
    let still_paused: BTreeSet<TableName> = servers.paused_tables().await.unwrap_or_default();
    paused.intersection(&still_paused).map(left_paused).collect()
}

fn left_paused(TableName { database, table }: &TableName) -> Note {
    let message = format!(
        "{database}.{table} refuses inserts: it has {} from the pause of a rebuild, which a backup or CREATE TABLE AS has copied",
        Mark::Pause.text()
    );
    let remedy = format!(
        "Run this on every replica: ALTER TABLE {}.{} RESET SETTING {}. If the table has {}, reset that too, or it will not merge.",
        identifier(database),
        identifier(table),
        Mark::Pause.setting(),
        Mark::Hold.text()
    );
    plain(Level::Warn, CHECK, Rule::Y6.id(), message, Some(&remedy))
}
