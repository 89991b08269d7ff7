//! Replicas that hold up the publications of one table: those that are read-only, cannot fetch parts, or still have an earlier table.

use super::judge::plain;
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::checkup::replicas;
use crate::clickhouse::catalog::replication_queue::queue_errors;
use crate::clickhouse::{Connection, records};
use crate::presentation::note::{Level, Note};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX};
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const CHECK: &str = "tables";
const READ_ONLY: &str = "Check that server's Keeper session. If its replica was dropped from Keeper, run SYSTEM RESTORE REPLICA there.";
const OUTDATED: &str = "With membership: Follow, the operator updates a server that has just joined. Otherwise see docs/operations/replicas.md.";

/// No note if all is well. A server or a control table that cannot be read has its own check.
pub(super) async fn checks(
    connection: &Connection,
    object: &PublicationCluster,
    inventory: &Inventory,
) -> Vec<Note> {
    let published = published(connection).await;
    let mut notes = Vec::new();
    let mut first_in_shard = BTreeMap::new();
    let is_allowed = |database: &str| {
        object.spec.access.iter().flat_map(|entry| &entry.databases).any(|it| it.matches(database))
    };
    for error in queue_errors(connection, None).await.iter().filter(|it| is_allowed(&it.table.database)) {
        // Only a candidate's queue holds up a publication.
        let is_candidate =
            [CANDIDATE_INFIX, PARTITION_INFIX].iter().any(|infix| error.table.table.contains(infix));
        let level = if is_candidate { Level::Wait } else { Level::Warn };
        notes.push(plain(level, CHECK, Rule::B8.id(), error.message(), Some(error.remedy())));
    }
    for row in replicas(connection).await {
        let replica = inventory.replicas.iter().find(|replica| replica.server_uuid.as_str() == row.server);
        let Some(replica) = replica.filter(|_| is_allowed(&row.db)) else { continue };
        let (table, server) = (format!("{}.{}", row.db, row.name), inventory.name_of(replica));
        if row.read_only != 0 {
            notes.push(plain(
                Level::Wait,
                CHECK,
                Rule::B8.id(),
                format!("{table} is read-only on {server}"),
                Some(READ_ONLY),
            ));
        }
        let (path, other) = first_in_shard
            .entry((replica.shard, table.clone()))
            .or_insert((row.path.clone(), server.clone()));
        if *path != row.path && published.contains(&table) {
            let message = format!(
                "{table} is another table on {server} than on {other}, so one of them serves outdated rows"
            );
            notes.push(plain(Level::Wait, CHECK, Rule::B7.id(), message, Some(OUTDATED)));
        }
    }
    notes
}

/// The targets that no operation is changing.
async fn published(connection: &Connection) -> BTreeSet<String> {
    let listed = records::list(connection).await.unwrap_or_default();
    let keys: Vec<&str> = listed.keys().map(String::as_str).collect();
    let mut targets = BTreeSet::new();
    let read = records::read(connection, &keys, |stored| {
        let names = &stored.record.payload.names;
        if stored.record.phase.is_final() {
            targets.insert(format!("{}.{}", names.database, names.target));
        }
    });
    read.await.map(|()| targets).unwrap_or_default()
}
