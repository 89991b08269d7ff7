//! Describes the separate copies that the replicas of a shard have of a table which is not replicated (Y-21).

use crate::observation::inventory::Inventory;
use crate::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// Every server's copy of the target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Copies {
    pub cluster: String,
    /// They are in the order in which `clusterAllReplicas` numbers its servers.
    pub(crate) all: Vec<PlainCopy>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PlainCopy {
    pub(crate) server: ServerUuid,
    pub(crate) shard: u32,
    /// The copy had this many rows at the last survey.
    pub(crate) rows: u64,
}

impl Copies {
    pub(crate) fn of(inventory: &Inventory, rows_on: impl Fn(&ServerUuid) -> u64) -> Self {
        let all = inventory.replicas.iter().map(|replica| PlainCopy {
            server: replica.server_uuid.clone(),
            shard: replica.shard,
            rows: rows_on(&replica.server_uuid),
        });
        Self { cluster: inventory.cluster.clone(), all: all.collect() }
    }

    /// The real shard of each server, in the order of `_shard_num`.
    pub fn shards(&self) -> Vec<u32> {
        self.all.iter().map(|it| it.shard).collect()
    }

    /// Gives the `_shard_num` that `clusterAllReplicas` gives this server, or 0 for an unknown one.
    pub(crate) fn number_of(&self, server: &ServerUuid) -> u64 {
        (1..).zip(&self.all).find(|(_, it)| it.server == *server).map_or(0, |(number, _)| number)
    }

    pub(crate) fn by_shard(&self) -> impl Iterator<Item = &[PlainCopy]> {
        self.all.chunk_by(|one, next| one.shard == next.shard)
    }

    pub(crate) fn are_in_one_shard(&self, one: &ServerUuid, other: &ServerUuid) -> bool {
        self.by_shard().any(|shard| [one, other].iter().all(|own| shard.iter().any(|it| it.server == **own)))
    }

    /// The servers that have rows, in the shards where more than one has.
    pub(crate) fn rivals(&self) -> BTreeSet<&ServerUuid> {
        self.rivals_by(|copy| copy.rows > 0)
    }

    /// Gives a server whose rows the last survey has not judged, because it was empty then, or the only one of its shard with rows.
    pub(crate) fn new_rival(&self, has_rows: impl Fn(&ServerUuid) -> bool) -> Option<&ServerUuid> {
        self.rivals_by(|copy| has_rows(&copy.server)).difference(&self.rivals()).next().copied()
    }

    fn rivals_by(&self, has_rows: impl Fn(&PlainCopy) -> bool) -> BTreeSet<&ServerUuid> {
        let filled = self.by_shard().map(|shard| Vec::from_iter(shard.iter().filter(|it| has_rows(it))));
        filled.filter(|its| its.len() > 1).flatten().map(|it| &it.server).collect()
    }
}
