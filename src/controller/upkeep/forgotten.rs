//! Finds the retired tables that no record lists any more. It has those dropped that a new server has brought along, and
//! names the others in the cluster's status.

use super::{manages, owner};
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::leftovers::retired;
use crate::clickhouse::{Authority, Connection, ReplicaCatalog, records};
use crate::cluster_access::credentials::deadlines;
use crate::controller::agenda::Target;
use crate::controller::shared::Shared;
use crate::environment::{System, now};
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::admission::leftover::Leftover;
use publication_protocol::admission::retention::forgotten;
use publication_protocol::driver::prune::Pruner;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{Names, RETIRED_INFIX, RootId, target_key};
use std::collections::BTreeSet;
use std::sync::Arc;

const AGAIN_MS: u64 = 600_000;
/// The pause while a table is being dropped, or another operation holds its target's record.
const SOON_MS: u64 = 20_000;

/// A process looks once for each list of servers, and again while it knows of such a table or a server is new.
#[derive(Debug, Default)]
pub(super) struct Forgotten {
    pub(super) tables: Vec<(Target, Finding)>,
    /// By the monotonic clock.
    due_ms: u64,
    /// The cluster's inventory digest at the last round, and whether it had a new server.
    servers: (Option<String>, bool),
}

impl Forgotten {
    pub(super) fn is_due(&self) -> bool {
        self.due_ms <= now().boot_ms
    }

    pub(super) fn look_soon(&mut self) {
        self.due_ms = 0;
    }

    pub(super) fn note_servers(&mut self, shared: &Shared, cluster: &PublicationCluster) {
        let digest = cluster.status.as_ref().and_then(|status| status.inventory_digest.clone());
        let servers = (digest, shared.has_new_server.get(&cluster.uid().unwrap_or_default()));
        if self.servers != servers {
            self.servers = servers;
            self.look_soon();
        }
    }

    /// If a read fails, the last list stays.
    pub(super) async fn look(
        &mut self,
        shared: &Shared,
        connection: &Arc<Connection>,
        cluster: &PublicationCluster,
        root: RootId,
    ) {
        let (_, has_new_server) = self.servers;
        self.due_ms = now().boot_ms + AGAIN_MS;
        let Ok(found) = find(connection, cluster, root).await else { return };
        if found.is_empty() && !has_new_server {
            self.due_ms = u64::MAX;
        }
        self.tables.clear();
        for (table, why) in found {
            let may_drop = has_new_server && !cluster.spec.suspend && !shared.stop.is_set();
            if may_drop && begin_to_drop(shared, connection, (cluster, root), &table).await {
                self.due_ms = now().boot_ms + SOON_MS;
            } else {
                self.tables.push(((table.names.database, table.names.target), why));
            }
        }
    }
}

/// Takes the record for the move that drops the table, which the upkeep then finishes. It is false if the table has to stay.
async fn begin_to_drop(
    shared: &Shared,
    connection: &Arc<Connection>,
    (cluster, root): (&PublicationCluster, RootId),
    table: &Leftover,
) -> bool {
    let pruner = Pruner {
        control: &Authority::new(Arc::clone(connection)),
        catalog: &ReplicaCatalog::new(Arc::clone(connection)),
        environment: &System,
        root,
        declared_internal_replication: cluster.spec.declare.internal_replication,
        owner: owner(shared, cluster),
        deadlines: deadlines(cluster),
        min_age_seconds: 0,
    };
    let Names { database, target, candidate: name, .. } = &table.names;
    let prunable = match pruner.examine_retired(table).await {
        Ok(prunable) => prunable,
        Err(why) => {
            tracing::debug!(database, table = name, "a retired table is kept: {}", why.message);
            return why.severity == Severity::Wait;
        }
    };
    match pruner.take(&prunable).await {
        Ok(()) => tracing::info!(
            database,
            table = name,
            "dropping a retired table that a new server has brought along"
        ),
        // The write may have landed, and the record tells.
        Err(Some(_)) => {}
        Err(None) => shared.halt(),
    }
    shared.agenda.look_at(ObjectRef::from_obj(cluster), (database.clone(), target.clone()), 0, false);
    true
}

async fn find(
    connection: &Connection,
    cluster: &PublicationCluster,
    root: RootId,
) -> Result<Vec<(Leftover, Finding)>, Finding> {
    let target_of = |(database, name): &Target| {
        (database.clone(), name.split(RETIRED_INFIX).next().unwrap_or(name).to_owned())
    };
    let mut tables = retired(connection).await?;
    tables.retain(|(database, _), _| manages(cluster, database));
    let key = |(database, target): Target| {
        target_key(root, &cluster.spec.cluster_name, &database, &target).to_string()
    };
    let keys: BTreeSet<String> = tables.keys().map(target_of).map(key).collect();
    let mut found = Vec::new();
    records::read(connection, &Vec::from_iter(keys.iter().map(String::as_str)), |stored| {
        let names = &stored.record.payload.names;
        let start = (names.database.clone(), format!("{}{RETIRED_INFIX}", names.target));
        for ((_, name), uuids) in
            tables.range(&start..).take_while(|(it, _)| target_of(it) == target_of(&start))
        {
            let names = Names { candidate: name.clone(), ..names.clone() };
            let table = Leftover { names, uuids: uuids.clone(), bytes: 0, age_seconds: 0, idle_seconds: 0 };
            found.extend(forgotten(&stored.record, name).map(|why| (table, why)));
        }
    })
    .await?;
    if !found.is_empty() {
        // A cleanup may have ended between the two reads.
        let remaining = retired(connection).await?;
        found.retain(|(it, _)| {
            remaining.contains_key(&(it.names.database.clone(), it.names.candidate.clone()))
        });
    }
    Ok(found)
}
