//! O-1: what a record in format 2 holds beside its [`super::Payload`], whose fields are fixed by release 0.1.0.

use super::{Checked, Membership, Payload, Repair, Retention};
use crate::observation::database::ReplicatedDatabase;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Member};
use crate::sql::parse::Statement;
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use serde::{Deserialize, Serialize};

/// Read and written together with a record. It is empty in format 1.
///
/// Audit receipts show it as it serialises, and their digests cover that. So a field is left out while it is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Extension {
    /// Each member's tables, in the order of the inventory. The payload has those of the first member. Empty when every
    /// member has the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by_member: Vec<MemberTables>,
    /// V-4: the rest of the cluster, if the inventory has only the holders of a placed table.
    #[serde(default, skip_serializing_if = "super::Others::is_empty")]
    pub others: super::Others,
    /// The generations that were retained when the operation began, oldest first. See [`super::Record::generations`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retained: Vec<Retained>,
    /// P-6: the tables' database, if it is `Replicated`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<ReplicatedDatabase>,
    /// what this operation does about retained generations.
    #[serde(default, skip_serializing_if = "Retention::is_default")]
    pub retention: Retention,
    /// the check results and the approval of this operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked: Option<Box<Checked>>,
    /// S: the set that this operation belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<Box<Membership>>,
    /// Q: the repair of this operation's swap.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<Box<Repair>>,
    /// V-1: the replicas that hold the target, unless all do. Later operations inherit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Box<super::Placement>>,
    /// V-2: the operation is a transition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<Box<super::Transition>>,
    /// U-1: the references from and to the target. See [`super::Record::references_after`].
    #[serde(default, skip_serializing_if = "super::References::is_default")]
    pub references: super::References,
    /// T-3 to T-5: the partitions that this operation replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<Box<super::Partial>>,
    /// T-1: which partitions the earlier operations replaced. See [`super::Record::spans`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spans: Vec<super::Span>,
    /// the replicas that this rollback started without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) absent: Option<Box<super::Absent>>,
    /// Y-6: the rebuild that this publication ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rebuild: Option<Box<super::rebuild::Rebuilt>>,
    /// the last candidate, and the table before it. Later operations inherit the list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) loads: Vec<Load>,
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

/// The two tables of an operation on one member.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct MemberTables {
    /// What the target was; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the target is to be.
    pub desired: GenerationIdentity,
}

impl MemberTables {
    /// P-3: the member is in a shard that joined after the swap. Its target stays, and it has no old table.
    pub(crate) fn keeps_target(&self) -> bool {
        self.predecessor.as_ref() == Some(&self.desired)
    }
}

/// A replaced generation that stays under its retired name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Retained {
    /// The operation that replaced it.
    pub operation: Digest,
    /// Its retired name.
    pub name: String,
    /// Wall clock after which it is dropped.
    pub until_ms: u64,
    /// In the order of the inventory; none where the member does not have it.
    pub identities: Vec<Option<GenerationIdentity>>,
    /// T-5: the partitions that it holds, if it is a twin. Empty for a whole table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<String>,
    /// V-4: only the holders of a placed table have it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) placed: bool,
    /// a rebuild replaced it, so it lacks the rows that were inserted since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rebuilt: bool,
    /// Y-14: its rows are on other shards than those of the table that replaced it.
    #[serde(default, rename = "rebalanced", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rows_moved: bool,
}

impl Extension {
    /// P-6: the statement as it is sent to this record's database.
    pub fn addressed(&self, statement: Statement) -> Statement {
        if self.database.is_some() { statement.without_cluster() } else { statement }
    }

    /// Whether the payload says everything.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// P-3: each member's tables, in the order of the inventory.
    pub fn tables(&self, payload: &Payload) -> Vec<MemberTables> {
        payload.inventory.members.iter().map(|member| self.tables_of(payload, &member.server_uuid)).collect()
    }

    /// P-3: one member's tables. A server that is no member is measured against the first member's.
    pub fn tables_of(&self, payload: &Payload, server: &ServerUuid) -> MemberTables {
        self.own(&payload.inventory.members, server).cloned().unwrap_or_else(|| MemberTables {
            predecessor: payload.predecessor.clone(),
            desired: payload.desired.clone(),
        })
    }

    pub(crate) fn own(&self, members: &[Member], server: &ServerUuid) -> Option<&MemberTables> {
        self.by_member.get(members.iter().position(|member| member.server_uuid == *server)?)
    }

    /// P-1: the replica groups of the new table.
    pub fn groups<'a>(&self, payload: &'a Payload) -> Vec<Vec<&'a Member>> {
        payload.inventory.groups(self.tables(payload).iter().map(|tables| &tables.desired))
    }

    /// Puts the lists that outlive an inventory into the order of the next one. A server that is new has nothing.
    ///
    /// V-4: a generation stays on the former holders of a placed table. The new ones keep its identity, so that it can expire.
    pub(crate) fn realign(&mut self, from: &Inventory, to: &Inventory) {
        let is_placed = self.placement.is_some();
        let twin = self.partial.iter_mut().flat_map(|partial| &mut partial.twin);
        let twin = twin.map(|twin| &mut twin.identities).filter(|verified| !verified.is_empty());
        for identities in self.retained.iter_mut().map(|kept| &mut kept.identities).chain(twin) {
            let of = |member: &Member| {
                let at = from.members.iter().position(|old| old.server_uuid == member.server_uuid)?;
                identities.get(at)?.clone()
            };
            let of_shard = |member: &Member| {
                from.members.iter().filter(|old| is_placed && old.shard == member.shard).find_map(of)
            };
            *identities = to.members.iter().map(|member| of(member).or_else(|| of_shard(member))).collect();
        }
    }
}
