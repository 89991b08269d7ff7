//! The parts of a record that only some operations have, and the tables that a record binds on each replica.

use super::Overtaken;
use super::{Checked, Membership, Payload, Record, Repair, Retention};
use crate::observation::database::ReplicatedDatabase;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::sql::parse::Statement;
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use serde::{Deserialize, Serialize};

/// It is empty for the plain swap of a table that is the same on every replica.
///
/// Audit receipts show it as it serialises, and their digests cover that. So a field is left out while it is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Extension {
    /// Each replica's tables, in the order of the inventory. The payload has those of the first replica. Empty when every
    /// replica has the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "byMember")]
    pub by_replica: Vec<ReplicaTables>,
    /// The rest of the cluster, if the inventory has only the holders of a placed table (V-4).
    #[serde(default, skip_serializing_if = "super::Others::is_empty")]
    pub others: super::Others,
    /// The generations that were retained when the operation began, oldest first. See [`super::Record::generations`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retained: Vec<Retained>,
    /// The tables' database, if it is `Replicated` (P-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<ReplicatedDatabase>,
    /// What this operation does about retained generations.
    #[serde(default, skip_serializing_if = "Retention::is_default")]
    pub retention: Retention,
    /// The check results and the approval of this operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<Box<Checked>>,
    /// S: the set that this operation belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<Box<Membership>>,
    /// Q: the repair of this operation's swap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<Box<Repair>>,
    /// The replicas that hold the target, unless all do. Later operations inherit it (V-1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Box<super::Placement>>,
    /// The operation is a transition (V-2).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<Box<super::Transition>>,
    /// The references from and to the target. See [`super::Record::references_after`] (U-1).
    #[serde(default, skip_serializing_if = "super::References::is_default")]
    pub references: super::References,
    /// The partitions that this operation replaces (T-3 to T-5).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<Box<super::Partial>>,
    /// Which partitions the earlier operations replaced. See [`super::Record::spans`] (T-1).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spans: Vec<super::Span>,
    /// The replicas that this rollback started without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) absent: Option<Box<super::Absent>>,
    /// The rebuild that this publication ends (Y-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rebuild: Option<Box<super::rebuild::Rebuilt>>,
    /// The last candidate, and the table before it. Later operations inherit the list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) loads: Vec<Load>,
    /// The candidates that existed when the live table, or the new one, went live.
    #[serde(default, skip_serializing_if = "Overtaken::is_empty")]
    pub(crate) overtaken: Overtaken,
    /// The positions of the two tables, unless the platform allows writes to be dropped (G-7).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) watch: Option<Box<super::Watch>>,
    /// Those of the table that was live when the operation began. See [`super::Record::live_positions`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) live: Option<super::Positions>,
    /// Somebody has written to the old rows after the last check (G-7, T-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_writes: Option<super::LateWrites>,
    /// The clients of which the swap has lost a queued insert (G-7).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lost_writer: Option<String>,
}

/// A table as it was admitted. While it has this version, nobody has written to it since.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Load {
    /// Of the last write to each partition.
    pub(crate) version: Digest,
    /// The operation, if a rebuild has filled the table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rebuild: Option<Digest>,
}

/// The two tables of an operation on one replica.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplicaTables {
    /// What the target was; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the target is to be.
    pub desired: GenerationIdentity,
}

impl ReplicaTables {
    /// The replica is in a shard that joined after the swap. Its target stays, and it has no old table (P-3).
    pub(crate) fn keeps_target(&self) -> bool {
        self.predecessor.as_ref() == Some(&self.desired)
    }
}

/// A replaced generation that stays under its retired name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Retained {
    /// The operation that replaced it.
    pub operation: Digest,
    /// Its retired name.
    pub name: String,
    /// Wall clock after which it is dropped.
    pub until_ms: u64,
    /// In the order of the inventory; none where the replica does not have it.
    pub identities: Vec<Option<GenerationIdentity>>,
    /// The partitions that it holds, if it is a twin. Empty for a whole table (T-5).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<String>,
    /// Only the holders of a placed table have it (V-4).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) placed: bool,
    /// A rebuild replaced it, so it lacks the rows that were inserted since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rebuilt: bool,
    /// Its rows are on other shards than those of the table that replaced it (Y-14).
    #[serde(default, rename = "rebalanced", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rows_moved: bool,
    #[serde(default, skip_serializing_if = "Keeping::is_default")]
    pub keeping: Keeping,
}

/// What decides the end of a retained generation, beside its time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Keeping {
    /// Nobody has asked for it, so it also expires when a later publication has succeeded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) by_default: bool,
    /// It has late writes, so only a person drops it (G-7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_late_writes: bool,
    /// The rebuild that replaced it may have changed rows, so a rollback needs `StaleViews` (N-10).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rows_changed: bool,
    /// The views that filled it have got other queries since, so no rollback restores it (Y-22).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub views_changed: bool,
    /// Its positions when it was replaced. A new part since then keeps it from expiring (G-7).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) positions: Option<super::Positions>,
    /// Of a twin: [`super::Guard::published`]. While the target still has that, a rollback hides no write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) replaced_by: Option<Digest>,
}

impl Keeping {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Extension {
    /// The statement as it is sent to this record's database (P-6).
    pub fn addressed(&self, statement: Statement) -> Statement {
        if self.database.is_some() { statement.without_cluster() } else { statement }
    }

    /// Whether the payload says everything.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn own(&self, replicas: &[Replica], server: &ServerUuid) -> Option<&ReplicaTables> {
        self.by_replica.get(replicas.iter().position(|replica| replica.server_uuid == *server)?)
    }

    /// Puts the lists that outlive an inventory into the order of the next one. A server that is new has nothing.
    ///
    /// A generation stays on the former holders of a placed table. The new ones keep its identity, so that it can expire (V-4).
    pub(crate) fn realign(&mut self, from: &Inventory, to: &Inventory) {
        let is_placed = self.placement.is_some();
        let twin = self.partial.iter_mut().flat_map(|partial| &mut partial.twin);
        let twin = twin.map(|twin| &mut twin.identities).filter(|verified| !verified.is_empty());
        for identities in self.retained.iter_mut().map(|kept| &mut kept.identities).chain(twin) {
            let of = |replica: &Replica| {
                let at = from.replicas.iter().position(|old| old.server_uuid == replica.server_uuid)?;
                identities.get(at)?.clone()
            };
            let of_shard = |replica: &Replica| {
                from.replicas.iter().filter(|old| is_placed && old.shard == replica.shard).find_map(of)
            };
            *identities =
                to.replicas.iter().map(|replica| of(replica).or_else(|| of_shard(replica))).collect();
        }
    }
}

impl Record {
    /// Each replica's tables, in the order of the inventory (P-3).
    pub fn tables(&self) -> Vec<ReplicaTables> {
        self.payload.inventory.replicas.iter().map(|replica| self.tables_of(&replica.server_uuid)).collect()
    }

    /// One replica's tables. A server that is no replica is measured against the first replica's (P-3).
    pub fn tables_of(&self, server: &ServerUuid) -> ReplicaTables {
        let Payload { inventory, predecessor, desired, .. } = &self.payload;
        let first = || ReplicaTables { predecessor: predecessor.clone(), desired: desired.clone() };
        self.extension.own(&inventory.replicas, server).cloned().unwrap_or_else(first)
    }

    /// The replica groups of the new table (P-1).
    pub fn groups(&self) -> Vec<Vec<&Replica>> {
        self.payload.inventory.groups(self.tables().iter().map(|tables| &tables.desired))
    }

    /// The inventory, and the replicas that do not hold a placed table.
    pub fn cluster(&self) -> Inventory {
        self.extension.whole(&self.payload.inventory)
    }

    /// Binds each replica of the inventory to its tables, in the one form that the record is read back in.
    pub(crate) fn bind(&mut self, by_replica: Vec<ReplicaTables>) {
        if let Some(first) = by_replica.first() {
            self.payload.predecessor.clone_from(&first.predecessor);
            self.payload.desired.clone_from(&first.desired);
        }
        let differ = by_replica.windows(2).any(|pair| pair[0] != pair[1]);
        self.extension.by_replica = if differ { by_replica } else { Vec::new() };
    }

    /// What outlives this operation, for the next one and its inventory.
    pub(crate) fn inheritance(&self, inventory: &Inventory) -> Extension {
        let mut inherited = Extension {
            retained: self.generations(),
            references: self.references_after(),
            spans: self.spans(),
            loads: self.extension.loads.clone(),
            overtaken: self.extension.overtaken.clone(),
            live: self.live_positions().cloned(),
            placement: self.extension.placement.clone(),
            ..Extension::default()
        };
        inherited.realign(&self.payload.inventory, inventory);
        inherited
    }

    /// Replaces the inventory, and with it every list that is in its order.
    pub(crate) fn rebind(&mut self, inventory: Inventory, by_replica: Vec<ReplicaTables>) {
        self.extension.realign(&self.payload.inventory, &inventory);
        self.payload.inventory_digest = inventory.digest();
        self.payload.inventory = inventory;
        self.bind(by_replica);
    }
}
