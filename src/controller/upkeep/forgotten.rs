//! finds the retired tables that no record lists any more, for the cluster's status.

use super::manages;
use crate::api::ExtendedCluster;
use crate::clickhouse::catalog::leftovers::retired;
use crate::clickhouse::{Connection, records};
use crate::controller::agenda::Target;
use crate::environment::now;
use publication_protocol::admission::retention::forgotten;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{RETIRED_INFIX, RootId, target_key};
use std::collections::BTreeSet;

const AGAIN_MS: u64 = 600_000;

/// A process looks once, and again while it knows of such a table.
#[derive(Debug, Default)]
pub(super) struct Forgotten {
    pub(super) tables: Vec<(Target, Finding)>,
    /// By the monotonic clock.
    due_ms: u64,
}

impl Forgotten {
    pub(super) fn is_due(&self) -> bool {
        self.due_ms <= now().boot_ms
    }

    pub(super) fn look_soon(&mut self) {
        self.due_ms = 0;
    }

    /// If a read fails, the last list stays.
    pub(super) async fn look(&mut self, connection: &Connection, cluster: &ExtendedCluster, root: RootId) {
        self.due_ms = now().boot_ms + AGAIN_MS;
        if let Ok(tables) = find(connection, cluster, root).await {
            if tables.is_empty() {
                self.due_ms = u64::MAX;
            }
            self.tables = tables;
        }
    }
}

async fn find(
    connection: &Connection,
    cluster: &ExtendedCluster,
    root: RootId,
) -> Result<Vec<(Target, Finding)>, Finding> {
    let target_of = |(database, name): &Target| {
        (database.clone(), name.split(RETIRED_INFIX).next().unwrap_or(name).to_owned())
    };
    let mut tables = retired(connection).await?;
    tables.retain(|(database, _)| manages(cluster, database));
    let key = |(database, target): Target| {
        target_key(root, &cluster.spec.cluster_name, &database, &target).to_string()
    };
    let keys: BTreeSet<String> = tables.iter().map(target_of).map(key).collect();
    let mut found = Vec::new();
    records::read(connection, &Vec::from_iter(keys.iter().map(String::as_str)), |slot, extension| {
        let names = &slot.record.payload.names;
        let start = (names.database.clone(), format!("{}{RETIRED_INFIX}", names.target));
        let own = tables.range(&start..).take_while(|table| target_of(table) == target_of(&start));
        found.extend(own.filter_map(|table| Some((table, forgotten(&slot.record, &extension, &table.1)?))));
    })
    .await?;
    if !found.is_empty() {
        // A cleanup may have ended between the two reads.
        let remaining = retired(connection).await?;
        found.retain(|(table, _)| remaining.contains(table));
    }
    Ok(found.into_iter().map(|(table, why)| (target_of(table), why)).collect())
}
