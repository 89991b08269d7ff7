//! V-4: the replicas that do not hold a placed table.
//!
//! A publication binds the holders as its inventory. These functions take the other replicas out of what the servers report, so
//! every rule judges a cluster of the holders. Whatever is unexpected about another replica is left in, and no rule accepts it.

use super::generation::TableFact;
use super::inventory::{Inventory, Replica};
use super::queue::{ExceptionText, HostResult, QueueRow, host_result};
use super::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::types::identity::ServerUuid;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// In the order of the cluster's inventory. Empty for a table that every replica holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Others(Vec<Replica>);

impl Others {
    /// The replicas of the cluster that are not among the holders.
    pub fn of(cluster: &Inventory, is_holder: impl Fn(&ServerUuid) -> bool) -> Self {
        Self(cluster.replicas.iter().filter(|replica| !is_holder(&replica.server_uuid)).cloned().collect())
    }

    /// Whether every replica is a holder.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All of them.
    pub fn replicas(&self) -> &[Replica] {
        &self.0
    }

    /// The one with this identity.
    pub fn by_uuid(&self, server: &ServerUuid) -> Option<&Replica> {
        self.0.iter().find(|other| other.server_uuid == *server)
    }

    fn by_endpoint(&self, host: &str, port: u16) -> Option<&Replica> {
        self.0.iter().find(|other| other.host == host && other.port == port)
    }

    /// The cluster, from the inventory of the holders.
    pub fn whole(&self, holders: &Inventory) -> Inventory {
        let mut cluster = holders.clone();
        if !self.is_empty() {
            cluster.replicas.extend(self.0.iter().cloned());
            cluster.replicas.sort();
        }
        cluster
    }

    /// The holders, from the inventory of the cluster.
    pub fn holders(&self, cluster: &Inventory) -> Inventory {
        let mut holders = cluster.clone();
        holders.replicas.retain(|replica| self.by_uuid(&replica.server_uuid).is_none());
        holders
    }

    /// Those of them that have a table under this name.
    pub fn having(&self, name: &str, answer: &ReplicasAnswer) -> Vec<&Replica> {
        let has = |its: &&ReplicaAnswer| its.tables.get(name).is_some_and(|fact| *fact != TableFact::Absent);
        answer.replicas.iter().filter(has).filter_map(|its| self.by_uuid(&its.server_uuid)).collect()
    }

    /// Leaves the answer of a cluster that has only the holders. Another replica stays in it if it has one of the tables.
    pub fn narrow(&self, answer: &mut ReplicasAnswer) {
        let has_nothing = |its: &ReplicaAnswer| its.tables.values().all(|fact| *fact == TableFact::Absent);
        answer.replicas.retain(|its| self.by_uuid(&its.server_uuid).is_none() || !has_nothing(its));
        for its in &mut answer.replicas {
            if !its.view.iter().any(|row| row.is_local && self.by_endpoint(&row.host, row.port).is_some()) {
                its.view.retain(|row| self.by_endpoint(&row.host, row.port).is_none());
            }
        }
    }

    /// Leaves the holders' rows of each DDL entry. The others' codes do not matter, because their tables are read afterwards.
    ///
    /// An entry is unfinished until they too have run it: a CREATE that waits before it could still give one of them the
    /// candidate. Returns those for which alone an entry waits.
    pub(crate) fn narrow_queue(&self, rows: &mut Vec<QueueRow>) -> Vec<Replica> {
        let other = |row: &QueueRow| self.by_endpoint(row.host.as_deref()?, row.port?);
        let result =
            |row: &QueueRow| host_result(row.status.as_deref(), row.exception_code, row.exception_text);
        let is_known = |row: &QueueRow| other(row).is_some() && result(row) != HostResult::Unknown;
        let (theirs, own): (Vec<_>, Vec<_>) = std::mem::take(rows).into_iter().partition(is_known);
        *rows = own;
        let unfinished = || theirs.iter().filter(|row| result(row) == HostResult::InProgress);
        let mut awaited = BTreeSet::new();
        for entry in unfinished().map(|row| &row.entry).collect::<BTreeSet<_>>() {
            let is_open =
                |row: &QueueRow| matches!(result(row), HostResult::InProgress | HostResult::Unknown);
            if rows.iter().any(|row| row.entry == *entry && is_open(row)) {
                continue;
            }
            awaited.extend(unfinished().filter(|row| row.entry == *entry).filter_map(other).cloned());
            for row in rows.iter_mut().filter(|row| row.entry == *entry) {
                (row.status, row.exception_code) = (Some("Active".to_owned()), None);
                row.exception_text = ExceptionText::Null;
            }
        }
        awaited.into_iter().collect()
    }

    /// a retained table may be on any replica, so a move binds them all. For what it asks of the target, a holder of the
    /// same shard speaks for each of the others.
    pub(crate) fn lend_target(&self, target: &str, answer: &mut ReplicasAnswer) {
        let shard = |its: &ReplicaAnswer| its.view.iter().find(|row| row.is_local).map(|row| row.shard);
        for other in &self.0 {
            let speaks = |its: &&ReplicaAnswer| {
                self.by_uuid(&its.server_uuid).is_none() && shard(its) == Some(other.shard)
            };
            let holders = answer.replicas.iter().filter(speaks);
            let holder = holders.min_by_key(|its| &its.server_uuid);
            let lent = holder.and_then(|its| Some((its.tables.get(target)?.clone(), its.health.clone())));
            for its in answer.replicas.iter_mut().filter(|its| its.server_uuid == other.server_uuid) {
                if its.tables.get(target) != Some(&TableFact::Absent) {
                    continue;
                }
                its.tables.remove(target);
                if let Some((fact, health)) = lent.clone() {
                    its.tables.insert(target.to_owned(), fact);
                    its.health = health;
                }
            }
        }
    }
}
