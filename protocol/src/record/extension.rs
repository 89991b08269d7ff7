//! Defines what a record in format 2 holds beside its [`super::Payload`], whose fields are fixed by release 0.1.0 (O-1).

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
    /// The member is in a shard that joined after the swap. Its target stays, and it has no old table (P-3).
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

    /// Each member's tables, in the order of the inventory (P-3).
    pub fn tables(&self, payload: &Payload) -> Vec<MemberTables> {
        payload.inventory.members.iter().map(|member| self.tables_of(payload, &member.server_uuid)).collect()
    }

    /// One member's tables. A server that is no member is measured against the first member's (P-3).
    pub fn tables_of(&self, payload: &Payload, server: &ServerUuid) -> MemberTables {
        self.own(&payload.inventory.members, server).cloned().unwrap_or_else(|| MemberTables {
            predecessor: payload.predecessor.clone(),
            desired: payload.desired.clone(),
        })
    }

    pub(crate) fn own(&self, members: &[Member], server: &ServerUuid) -> Option<&MemberTables> {
        self.by_member.get(members.iter().position(|member| member.server_uuid == *server)?)
    }

    /// The replica groups of the new table (P-1).
    pub fn groups<'a>(&self, payload: &'a Payload) -> Vec<Vec<&'a Member>> {
        payload.inventory.groups(self.tables(payload).iter().map(|tables| &tables.desired))
    }

    /// Puts the lists that outlive an inventory into the order of the next one. A server that is new has nothing.
    ///
    /// A generation stays on the former holders of a placed table. The new ones keep its identity, so that it can expire (V-4).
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
