//! Y-21: tables of which each replica has its own copy, so that every read sees only some of the rows.

use super::judge::plain;
use crate::api::PublicationCluster;
use crate::clickhouse::Connection;
use crate::clickhouse::rebuild::Servers;
use crate::presentation::note::{Level, Note};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::is_derived;
use publication_protocol::types::rule::Rule;
use std::sync::Arc;

const NAMED_MAX: usize = 10;
const REMEDY: &str = "Unless each server is meant to have its own rows, run `publication-operator replicate DATABASE`. See docs/guides/replicate.md.";

/// A server that cannot be read has its own check.
pub(super) async fn check(
    connection: &Arc<Connection>,
    object: &PublicationCluster,
    inventory: &Inventory,
) -> Option<Note> {
    inventory
        .members
        .iter()
        .find(|it| inventory.members.iter().any(|peer| peer.shard == it.shard && peer != *it))?;
    let mut tables = Servers::new(Arc::clone(connection)).plain_tables().await.ok()?;
    tables.retain(|it| {
        let mut allowed = object.spec.access.iter().flat_map(|entry| &entry.databases);
        allowed.any(|db| db.matches(&it.database)) && !is_derived(&it.table)
    });
    let names = Vec::from_iter(
        tables.iter().take(NAMED_MAX).map(|TableName { database, table }| format!("{database}.{table}")),
    );
    let more = if tables.len() > names.len() {
        format!(" and {} more", tables.len() - names.len())
    } else {
        String::new()
    };
    let message = format!(
        "these tables are not replicated, so each replica has a separate copy, and a read sees only the rows of its server: {}{more}",
        names.join(", ")
    );
    (!names.is_empty()).then(|| plain(Level::Warn, "tables", Rule::Y21.id(), message, Some(REMEDY)))
}
