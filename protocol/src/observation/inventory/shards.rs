//! P-1: the shards of an inventory, the replica groups of a table, and how a replica is named with its shard.

use super::{ClusterRow, Inventory, Replica, replica_host_name};
use crate::observation::generation::GenerationIdentity;
use crate::types::identity::ServerUuid;

/// How a replica is named to people. Give the shard if the cluster has several.
pub fn replica_label(host: &str, port: u16, shard: Option<u32>, replica: u32) -> String {
    match shard {
        Some(shard) => format!("{host}:{port} (shard {shard}, replica {replica})"),
        None => replica_host_name(host, port, replica),
    }
}

/// The name of one row of a server's `system.clusters`.
pub fn row_name(view: &[ClusterRow], row: &ClusterRow) -> String {
    let sharded = view.iter().any(|other| other.shard != row.shard);
    replica_label(&row.host, row.port, sharded.then_some(row.shard), row.replica)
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
        self.replicas.windows(2).any(|pair| pair[0].shard != pair[1].shard)
    }

    /// How a replica is named to people: with its shard, if there are several.
    pub fn name_of(&self, replica: &Replica) -> String {
        replica_label(&replica.host, replica.port, self.is_sharded().then_some(replica.shard), replica.number)
    }

    /// [`Self::name_of`] the replica with this identity. A server that is no replica is named by its UUID.
    pub fn name_of_server(&self, server: &ServerUuid) -> String {
        self.by_uuid(server).map_or_else(|| format!("server {server}"), |replica| self.name_of(replica))
    }

    /// The replicas of each shard.
    pub fn shards(&self) -> Vec<Vec<&Replica>> {
        self.replicas.chunk_by(|a, b| a.shard == b.shard).map(|shard| shard.iter().collect()).collect()
    }

    /// The replica groups of a table, from its identity on each replica, in order. One replica of each group sees every row once.
    pub fn groups<'a>(
        &self,
        identities: impl IntoIterator<Item = &'a GenerationIdentity>,
    ) -> Vec<Vec<&Replica>> {
        let mut groups: Vec<(&GenerationIdentity, Vec<&Replica>)> = Vec::new();
        for (replica, identity) in self.replicas.iter().zip(identities) {
            match groups.iter_mut().find(|(known, _)| known.replicates_with(identity)) {
                Some((_, replicas)) => replicas.push(replica),
                None => groups.push((identity, vec![replica])),
            }
        }
        groups.into_iter().map(|(_, replicas)| replicas).collect()
    }
}
