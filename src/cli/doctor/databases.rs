//! P-6: the `Replicated` databases that the operator uses: their replicas, and what is unfinished in their logs.

use super::judge::{named, plain};
use crate::api::PublicationCluster;
use crate::clickhouse::ReplicaCatalog;
use crate::cluster_access::scopes;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::backlog;
use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::database::{DatabaseAsk, LogEntries};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::types::rule::Rule;

const CHECK: &str = "Replicated databases";
const OLDER: &str =
    "Check system.processes on that replica, and search its log for DDLWorker, to see what delays the entry.";

/// No note at all if neither the control database nor one that `spec.access` allows is `Replicated`.
pub(super) async fn checks(
    catalog: &ReplicaCatalog,
    object: &PublicationCluster,
    inventory: &Inventory,
) -> Vec<Note> {
    let (scopes, control) = (scopes(object), &object.spec.control_database);
    let allowed = |database: &String| {
        scopes.iter().any(|scope| match scope {
            DatabaseScope::Name(name) => name == database,
            DatabaseScope::Prefix(prefix) => database.starts_with(prefix),
        })
    };
    let mut databases = catalog.replicated_databases().await;
    databases.retain(|database| database == control || allowed(database));
    let mut notes = Vec::new();
    for database in &databases {
        let answer = catalog.database(&DatabaseAsk::new(database, LogEntries::Unfinished)).await;
        let field = if database == control { "controlDatabase" } else { "database" };
        for finding in answer.admit(&format!("{field}: {database}"), inventory).err().into_iter().flatten() {
            let note = named(CHECK, &finding, false);
            // Publications in other databases are not affected.
            notes.push(if database == control { note } else { Note { level: Level::Warn, ..note } });
        }
        for older in backlog(inventory, &answer.backlog(inventory).unwrap_or_default()) {
            let note = Note::older(&older);
            notes.push(Note {
                check: Some(CHECK),
                message: format!("database {database}: {}", note.message),
                remedy: Some(OLDER.to_owned()),
                ..note
            });
        }
    }
    if notes.is_empty() && !databases.is_empty() {
        let names = Vec::from_iter(databases).join(", ");
        let evidence =
            format!("{names}: the replicas are those of the cluster, and each has applied the whole log");
        notes.push(plain(Level::Ok, CHECK, Rule::P6.id(), evidence, None));
    }
    notes
}
