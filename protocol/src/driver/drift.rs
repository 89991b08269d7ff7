//! compares a published target with its record. Nothing is changed.

use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::record::{Ending, Record};
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// What the last completed publication made of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Published {
    pub database: String,
    /// Its name.
    pub target: String,
    /// The first replica's table.
    digest: Digest,
    /// Each replica's table. Empty when a later operation found the target changed, so that only the digest is known.
    tables: BTreeMap<ServerUuid, GenerationIdentity>,
    /// V-4: the replicas that must have it, if it is placed.
    holders: Option<Vec<ServerUuid>>,
}

/// How a replica's table differs from the published one, worst first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr, strum::VariantArray,
)]
pub enum Difference {
    /// The replica has no table of this name, or hides it from the operator's user.
    Missing,
    /// Another table has the name.
    Replaced,
    /// The table does not replicate with that of another replica of the shard.
    Unreplicated,
    /// The table's columns, keys or settings have changed.
    Altered,
    /// The table is not the published one, and the record no longer says in what.
    Changed,
}

impl Published {
    /// None while an operation holds the record, and if nothing was ever published.
    pub fn of(record: &Record) -> Option<Self> {
        let payload = &record.payload;
        if !record.phase.is_final() {
            return None;
        }
        let history = record.recent_with_self(0);
        let digest = history.iter().rev().find(|recent| recent.ending == Ending::Completed)?.desired;
        // The operation bound the live table on one side or the other, unless that had changed before.
        let bound = record.tables().into_iter().map(|tables| {
            if payload.desired.digest() == digest {
                Some(tables.desired)
            } else {
                tables
                    .predecessor
                    .filter(|_| payload.predecessor.as_ref().is_some_and(|old| old.digest() == digest))
            }
        });
        let replicas = payload.inventory.replicas.iter().map(|replica| replica.server_uuid.clone());
        let tables = replicas.zip(bound).filter_map(|(server, table)| Some((server, table?))).collect();
        let names = &payload.names;
        let cluster = record.cluster();
        let holders = record.extension.placement.as_ref().map(|placement| {
            placement.holders_in(&cluster).into_iter().map(|replica| replica.server_uuid.clone()).collect()
        });
        Some(Self { database: names.database.clone(), target: names.target.clone(), digest, tables, holders })
    }

    /// The replicas that differ. `found` has what every replica of the cluster has under the target's name.
    pub fn differences(&self, found: &[(ServerUuid, TableFact)]) -> Vec<(ServerUuid, Difference)> {
        let restored =
            found.iter().any(|(_, fact)| fact.identity().is_some_and(|t| t.digest() == self.digest));
        let difference = |server: &ServerUuid, fact: &TableFact| match (fact, self.tables.get(server)) {
            (TableFact::Absent, _) if self.holders.as_ref().is_some_and(|all| !all.contains(server)) => None,
            (TableFact::Absent, _) => Some(Difference::Missing),
            (TableFact::Other(_), _) => Some(Difference::Replaced),
            _ if self.tables.is_empty() => (!restored).then_some(Difference::Changed),
            (TableFact::Generation { identity, .. }, Some(published)) if identity == published => None,
            (TableFact::Generation { identity, .. }, Some(published)) if identity.same_table(published) => {
                Some(Difference::Altered)
            }
            (TableFact::Generation { identity, .. }, None) if self.is_replicated_by(identity) => None,
            (TableFact::Generation { .. }, _) => Some(Difference::Replaced),
        };
        let differing =
            found.iter().filter_map(|(server, fact)| Some((server.clone(), difference(server, fact)?)));
        // A holder whose server was replaced has taken its copy with it.
        let gone =
            self.holders.iter().flatten().filter(|holder| found.iter().all(|(server, _)| server != *holder));
        differing.chain(gone.map(|holder| (holder.clone(), Difference::Missing))).collect()
    }

    /// The replicas of one shard whose table does not replicate with the published one, or else with that of the first replica.
    /// Plain tables replicate with none, so a shard that has only those is left out.
    pub fn unreplicated(&self, shard: &[(ServerUuid, TableFact)]) -> Vec<(ServerUuid, Difference)> {
        let tables = || shard.iter().filter_map(|(server, fact)| Some((server, fact.identity()?)));
        let replicated = || tables().map(|(_, table)| table).filter(|table| table.is_replicated());
        let Some(live) = replicated().find(|table| self.is_replicated_by(table)).or(replicated().next())
        else {
            return Vec::new();
        };
        let apart = tables().filter(|(_, table)| !live.replicates_with(table));
        apart.map(|(server, _)| (server.clone(), Difference::Unreplicated)).collect()
    }

    /// A replica that joined after the publication has its own UUID for the same Keeper path.
    fn is_replicated_by(&self, table: &GenerationIdentity) -> bool {
        self.tables.values().any(|published| published.replicates_with(table))
    }
}
