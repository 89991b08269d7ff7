//! Names the tables of which each replica has its own copy, so that a read may see only some of the rows (Y-21).

use super::judge::plain;
use crate::api::PublicationCluster;
use crate::clickhouse::Connection;
use crate::clickhouse::rebuild::Servers;
use crate::presentation::note::{Level, Note};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::rebuild::variants::replicate::separate::{self, Reason, Separate};
use publication_protocol::types::rule::Rule;
use std::sync::Arc;

const NAMED_MAX: usize = 10;

/// A server that cannot be read has its own check.
pub(super) async fn check(
    connection: &Arc<Connection>,
    object: &PublicationCluster,
    inventory: &Inventory,
) -> Vec<Note> {
    if inventory.shards().iter().all(|replicas| replicas.len() == 1) {
        return Vec::new();
    }
    let listed = Servers::new(Arc::clone(connection)).listed_tables(&inventory.cluster).await;
    let mut tables = separate::among(&listed.unwrap_or_default());
    tables.retain(|it| {
        let mut allowed = object.spec.access.iter().flat_map(|entry| &entry.databases);
        allowed.any(|db| db.matches(&it.name.database))
    });
    tables.sort_by_key(|it| it.reason);
    tables.chunk_by(|one, next| one.reason == next.reason).filter_map(note).collect()
}

/// Names these tables, which have one reason.
fn note(tables: &[Separate]) -> Option<Note> {
    let reason = tables.first()?.reason;
    // `replicate DATABASE` converts or names the plain ones that are left out here.
    let named = if reason == Reason::Plain { NAMED_MAX } else { tables.len() };
    let names =
        Vec::from_iter(tables.iter().take(named).map(|it| format!("{}.{}", it.name.database, it.name.table)));
    let more = if tables.len() > names.len() {
        format!(" and {} more", tables.len() - names.len())
    } else {
        String::new()
    };
    let message = format!("{}: {}{more}", reason.text(), names.join(", "));
    let level = if reason == Reason::Refreshed { Level::Ok } else { Level::Warn };
    Some(plain(level, "tables", Rule::Y21.id(), message, Some(reason.remedy())))
}
