//! P-1: the shards of an inventory, the replica groups of a table, and how a member is named with its shard.

use super::{ClusterRow, Inventory, Member, member_name};
use crate::observation::generation::GenerationIdentity;
use crate::types::identity::ServerUuid;

/// How a member is named to people. Give the shard if the cluster has several.
pub fn member_label(host: &str, port: u16, shard: Option<u32>, replica: u32) -> String {
    match shard {
        Some(shard) => format!("{host}:{port} (shard {shard}, replica {replica})"),
        None => member_name(host, port, replica),
    }
}

/// The name of one row of a server's `system.clusters`.
pub fn row_name(view: &[ClusterRow], row: &ClusterRow) -> String {
    let sharded = view.iter().any(|other| other.shard != row.shard);
    member_label(&row.host, row.port, sharded.then_some(row.shard), row.replica)
}

pub(crate) fn place(shard: Option<u32>, replica: u32) -> String {
    match shard {
        Some(shard) => format!("shard {shard}, replica {replica}"),
        None => format!("replica {replica}"),
    }
}

impl Inventory {
    /// Whether it has more than one shard.
    pub fn is_sharded(&self) -> bool {
        self.members.windows(2).any(|pair| pair[0].shard != pair[1].shard)
    }

    /// How a member is named to people: with its shard, if there are several.
    pub fn name_of(&self, member: &Member) -> String {
        member_label(&member.host, member.port, self.is_sharded().then_some(member.shard), member.replica)
    }

    /// [`Self::name_of`] the member with this identity. A server that is no member is named by its UUID.
    pub fn name_of_server(&self, server: &ServerUuid) -> String {
        self.by_uuid(server).map_or_else(|| format!("server {server}"), |member| self.name_of(member))
    }

    /// `shard 2, replica 1`, or `replica 1` if there is one shard.
    pub fn place_of(&self, member: &Member) -> String {
        place(self.is_sharded().then_some(member.shard), member.replica)
    }

    /// The members of each shard.
    pub fn shards(&self) -> Vec<Vec<&Member>> {
        self.members.chunk_by(|a, b| a.shard == b.shard).map(|shard| shard.iter().collect()).collect()
    }

    /// The replica groups of a table, from its identity on each member, in order. One member of each group sees every row once.
    pub fn groups<'a>(
        &self,
        identities: impl IntoIterator<Item = &'a GenerationIdentity>,
    ) -> Vec<Vec<&Member>> {
        let mut groups: Vec<(&GenerationIdentity, Vec<&Member>)> = Vec::new();
        for (member, identity) in self.members.iter().zip(identities) {
            match groups.iter_mut().find(|(known, _)| known.replicates_with(identity)) {
                Some((_, members)) => members.push(member),
                None => groups.push((identity, vec![member])),
            }
        }
        groups.into_iter().map(|(_, members)| members).collect()
    }
}
