//! What the rollups were computed from. The last check compares it with the tables and views as they are then (Z-5).
//!
//! Inserts into a source are left to X-6, T-6 and G-7, because they reach the rollup. Nothing else that changes a source does.

use super::{Job, outdated, shown};
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Binding {
    seen: Vec<Seen>,
}

/// How much of a table must stay as it is.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Extent {
    /// It may get inserts.
    Source,
    /// These partitions, or all if there are none, may get no insert. The publication may discard it, but the rollup would keep it.
    Replaced(Vec<String>),
    Candidate,
}

/// One table or view on one server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Seen {
    server: ServerUuid,
    /// Its name at the last check.
    name: TableName,
    extent: Extent,
    uuid: String,
    definition: Digest,
    last_mutation: u64,
    /// The first block of each partition, and the one after its last.
    blocks: BTreeMap<String, (u64, u64)>,
    content: Digest,
}

impl Seen {
    fn of(server: &Server, table: &Table, name: TableName, extent: Extent) -> Self {
        let partitions = table.parts.partitions().into_iter();
        Self {
            server: server.uuid.clone(),
            name,
            extent,
            uuid: table.uuid.clone(),
            definition: match table.engine.is_merge_tree() {
                true => table.definition(),
                false => Digest::of_bytes(table.create_query.as_bytes()),
            },
            last_mutation: table.parts.foreign_mutation,
            blocks: partitions.map(|(id, all)| (id.to_owned(), (all.min_block, all.end))).collect(),
            content: table.parts.version(table.engine.without_replicated() == "MergeTree"),
        }
    }

    /// Says what has happened since, if that changes what a view gives.
    fn change_until(&self, now: &Self) -> Option<&'static str> {
        let is_lost =
            |(id, (first, _)): (&String, &(u64, u64))| now.blocks.get(id).is_none_or(|own| own.0 > *first);
        let is_written = |(id, (_, end)): (&String, &(u64, u64))| {
            let is_replaced =
                matches!(&self.extent, Extent::Replaced(ids) if ids.is_empty() || ids.contains(id));
            is_replaced && self.blocks.get(id).is_none_or(|before| before.1 < *end)
        };
        if (&self.uuid, self.definition) != (&now.uuid, now.definition) {
            Some("was altered or replaced")
        } else if self.last_mutation < now.last_mutation {
            Some("has had a mutation")
        } else if self.blocks.iter().any(is_lost) {
            Some("has had a partition replaced or dropped")
        } else if now.blocks.iter().any(is_written)
            || (self.extent == Extent::Candidate && self.content != now.content)
        {
            Some("was written to")
        } else {
            None
        }
    }
}

impl Binding {
    /// Takes what the job has seen of the tables and views that it has `read`, before its first query.
    pub fn of(job: &Job, snapshot: &TableSnapshot, read: &[TableName]) -> Self {
        let of = |name: &TableName| {
            let own = job.tables.iter().find(|table| table.names.target_name() == *name);
            match (own, job.tables.iter().find(|table| table.names.beside(&table.present_name) == *name)) {
                (Some(table), _) => (name.clone(), Extent::Replaced(table.partitions.clone())),
                (None, Some(table)) => (table.names.beside(&table.names.candidate), Extent::Candidate),
                (None, None) => (name.clone(), Extent::Source),
            }
        };
        let seen = snapshot.among(read).into_iter().map(|(server, table)| {
            let (name, extent) = of(&table.name);
            Seen::of(server, table, name, extent)
        });
        Self { seen: seen.collect() }
    }

    /// There is none if nothing was read, as when all rollups are restored.
    pub(crate) fn request(&self) -> Option<SnapshotRequest> {
        let names = std::collections::BTreeSet::from_iter(self.seen.iter().map(|seen| seen.name.clone()));
        SnapshotRequest::with_parts(names.into_iter().collect())
    }

    /// Fails with what has changed, or with the server that cannot tell.
    pub(crate) fn check(&self, snapshot: &TableSnapshot) -> Result<(), Finding> {
        read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
        for seen @ Seen { name, extent, .. } in &self.seen {
            let server = snapshot.servers.iter().find(|server| server.uuid == seen.server);
            let now = server
                .and_then(|server| Some(Seen::of(server, server.named(name)?, name.clone(), extent.clone())));
            if let Some(change) = now.map_or(Some("was dropped"), |now| seen.change_until(&now)) {
                return Err(outdated(format!(
                    "{} {change} after the rollups were computed from it",
                    shown(name)
                )));
            }
        }
        Ok(())
    }
}
