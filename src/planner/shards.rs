//! The shards in the report of `plan`.

use super::report::ReplicaView;
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::observation::replicas::ReplicasAnswer;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The shards of a cluster, in their order. Empty if there is only one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct Shards(Vec<Shard>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Shard {
    shard: u32,
    /// As in [`ReplicaView::host`], by replica number.
    hosts: Vec<String>,
}

impl Shards {
    /// From `system.clusters` of the replicas that answered.
    pub(super) fn of(answer: &ReplicasAnswer) -> Self {
        let mut shards: BTreeMap<u32, BTreeSet<(u32, String)>> = BTreeMap::new();
        for row in answer.replicas.iter().flat_map(|replica| &replica.view) {
            shards.entry(row.shard).or_default().insert((row.replica, host(row)));
        }
        if shards.len() < 2 {
            return Self::default();
        }
        let shard = |(shard, hosts): (u32, BTreeSet<(u32, String)>)| Shard {
            shard,
            hosts: hosts.into_iter().map(|(_, host)| host).collect(),
        };
        Self(shards.into_iter().map(shard).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn shard_of(&self, replica: &ReplicaView) -> Option<u32> {
        self.0.iter().find(|shard| shard.hosts.contains(&replica.host)).map(|shard| shard.shard)
    }

    /// As the findings name the replica.
    pub(super) fn name_of(&self, server: &ReplicaView) -> String {
        match (self.shard_of(server), server.replica) {
            (Some(shard), Some(replica)) => format!("{} (shard {shard}, replica {replica})", server.host),
            _ => server.name(),
        }
    }
}

pub(super) fn host(row: &ClusterRow) -> String {
    format!("{}:{}", row.host, row.port)
}
