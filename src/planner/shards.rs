//! The shards in the report of `plan`. The released report has no field for them.

use super::report::{MemberView, Report};
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::observation::members::MembersAnswer;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// What `plan` prints.
#[derive(Debug, Serialize)]
pub(super) struct ShardedReport {
    #[serde(flatten)]
    pub(super) report: Report,
    #[serde(skip_serializing_if = "Shards::is_empty")]
    pub(super) shards: Shards,
}

/// The shards of a cluster, in their order. Empty if there is only one.
#[derive(Debug, Default, Serialize)]
pub(super) struct Shards(Vec<Shard>);

#[derive(Debug, Serialize)]
struct Shard {
    shard: u32,
    /// As in [`MemberView::host`], by replica number.
    hosts: Vec<String>,
}

impl Shards {
    /// From `system.clusters` of the members that answered.
    pub(super) fn of(answer: &MembersAnswer) -> Self {
        let mut shards: BTreeMap<u32, BTreeSet<(u32, String)>> = BTreeMap::new();
        for row in answer.members.iter().flat_map(|member| &member.view) {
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

    pub(super) fn shard_of(&self, member: &MemberView) -> Option<u32> {
        self.0.iter().find(|shard| shard.hosts.contains(&member.host)).map(|shard| shard.shard)
    }

    /// As the findings name the member.
    pub(super) fn name_of(&self, member: &MemberView) -> String {
        match (self.shard_of(member), member.replica) {
            (Some(shard), Some(replica)) => format!("{} (shard {shard}, replica {replica})", member.host),
            _ => member.name(),
        }
    }
}

pub(super) fn host(row: &ClusterRow) -> String {
    format!("{}:{}", row.host, row.port)
}
