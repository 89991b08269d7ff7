//! Decides whether a rollback may go on while some replicas do not respond.
//!
//! Admission and the last check judge a cluster of the replicas that respond. The record binds all replicas, so every rule that
//! follows the dispatch waits for the absent ones as usual.

use super::activity::ActivityAnswer;
use super::checks::ContentAnswer;
use super::preflight::{PreflightAnswer, ReplicaFacts};
use super::{Admitted, Terms};
use crate::admission::age::Creations;
use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Replica;
use crate::observation::others::Others;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::record::{Record, ReplicaTables, Retained};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// An `AllowUnreachable` verdict.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Excuse {
    /// UID of the object.
    pub uid: String,
    /// It counts only for the rollback and the absent replicas that this digest stands for.
    pub evidence: Digest,
}

impl Excuse {
    /// From the object.
    pub fn new(uid: String, evidence: Digest) -> Self {
        Self { uid, evidence }
    }
}

/// What a verdict must quote to let this operation start without these replicas.
pub(crate) fn evidence(operation: Digest, absent: &Others) -> Digest {
    let start = Canonical::new("unreachable/v1").bytes(operation.bytes());
    absent.replicas().iter().fold(start, |all, replica| all.text(replica.server_uuid.as_str())).digest()
}

/// Replicas that a rollback can start without.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Absence {
    pub(crate) replicas: Others,
    /// Each replica group of the retained table: its replicas that respond, and how many do not.
    groups: Vec<(Vec<ServerUuid>, usize)>,
}

impl Absence {
    /// The replicas of the record that did not answer this read. `kept` is the table to restore.
    pub(crate) fn of(
        record: &Record,
        kept: &Retained,
        terms: &Terms,
        read: &AuthorityRead,
    ) -> Result<Self, &'static str> {
        let cluster = &record.payload.inventory;
        let responds = |server: &ServerUuid| read.rows.iter().any(|(its, _)| its == server);
        let replicas = Others::of(cluster, responds);
        let is_recorded = replicas.replicas().len() == read.failures.len()
            && cluster.replicas.len() == read.rows.len() + read.failures.len()
            && bound_to(cluster, &read.control_tables).is_ok()
            && kept.identities.iter().all(Option::is_some);
        let has_references = !record.references_after().is_default()
            || terms.references.declared.iter().flatten().next().is_some();
        let is_lost = |shard: &Vec<&Replica>| !shard.iter().any(|replica| responds(&replica.server_uuid));
        let groups = cluster.groups(kept.identities.iter().flatten());
        let obstacles = [
            (record.extension.database.is_some(), "the database is Replicated"),
            (record.extension.placement.is_some() || kept.placed, "the table has a TablePlacement"),
            (terms.partitions.apply() || !kept.partitions.is_empty(), "it restores partitions"),
            (has_references, "the table has references"),
            (terms.distribute_by.is_some(), "it has distributeBy"),
            (
                record.generations().iter().any(|it| it.rows_moved),
                "a rebalance or replicate has moved rows between the servers",
            ),
            (!is_recorded, "the replicas have changed since the table was retained"),
            (
                cluster.shards().iter().chain(&groups).any(is_lost),
                "no other replica of the shard has the table",
            ),
        ];
        if let Some((_, why)) = obstacles.into_iter().find(|(applies, _)| *applies) {
            return Err(why);
        }
        let split = |group: &Vec<&Replica>| {
            let present: Vec<_> = group.iter().map(|it| it.server_uuid.clone()).filter(responds).collect();
            let absent = group.len() - present.len();
            (present, absent)
        };
        Ok(Self { replicas, groups: groups.iter().map(split).collect() })
    }

    /// Whether the failures of a read are those of the absent replicas. A failure names an endpoint and no server, so this is
    /// known only if exactly the others have answered.
    fn explains<'a>(&self, answered: impl Iterator<Item = &'a ServerUuid>, failed: usize) -> bool {
        let present: BTreeSet<_> = self.groups.iter().flat_map(|(present, _)| present).collect();
        answered.collect::<BTreeSet<_>>() == present && failed == self.replicas.replicas().len()
    }

    /// Leaves the answer of a cluster without the absent replicas. Any other answer stays as it is, and is not admitted.
    pub(crate) fn narrow_replicas(&self, answer: &mut ReplicasAnswer) {
        // `ON CLUSTER` queues the statement only for the replicas that remote_servers lists.
        let lists_them = |its: &ReplicaAnswer| {
            let is_listed =
                |it: &Replica| its.view.iter().any(|row| row.host == it.host && row.port == it.port);
            self.replicas.replicas().iter().all(is_listed)
        };
        let answered = answer.replicas.iter().map(|its| &its.server_uuid);
        if !self.explains(answered, answer.failures.len()) || !answer.replicas.iter().all(lists_them) {
            return;
        }
        answer.failures.clear();
        self.replicas.narrow(answer);
        for (present, absent) in &self.groups {
            let own = answer.replicas.iter_mut().filter(|its| present.contains(&its.server_uuid));
            for health in own.filter_map(|its| its.health.as_mut()) {
                if health.total_replicas == (present.len() + absent) as u64 {
                    health.total_replicas = present.len() as u64;
                }
            }
        }
    }

    pub(crate) fn narrow_activity(&self, answer: &mut ActivityAnswer) {
        if self.explains(answer.replicas.iter().map(|its| &its.server_uuid), answer.failures.len()) {
            answer.failures.clear();
        }
    }

    /// Keeper tells the others of a write that only an absent replica has.
    pub(crate) fn narrow_creations(&self, answer: &mut Creations) {
        if answer.failures.len() == self.replicas.replicas().len() {
            answer.failures.clear();
        }
    }

    pub(crate) fn narrow_contents(&self, answer: &mut ContentAnswer) {
        if self.explains(answer.replicas.iter().map(|(server, _)| server), answer.failures.len()) {
            answer.failures.clear();
        }
    }

    /// Only a replica knows its own name in Keeper, so the absent ones are told from strangers by their number.
    pub(crate) fn narrow_preflight(&self, answer: &mut PreflightAnswer) {
        let failed: BTreeSet<_> = answer.failures.iter().map(|read| &read.endpoint).collect();
        if self.explains(answer.replicas.iter().map(|its| &its.server_uuid), failed.len()) {
            answer.failures.clear();
        }
        for (present, absent) in &self.groups {
            let is_present = |its: &ReplicaFacts| present.contains(&its.server_uuid);
            let sets = answer.replicas.iter().filter(|its| is_present(its)).flat_map(|its| &its.replicas);
            let own: BTreeSet<_> = sets.map(|set| (set.table.clone(), set.own.clone())).collect();
            for set in
                answer.replicas.iter_mut().filter(|its| is_present(its)).flat_map(|its| &mut its.replicas)
            {
                if set.total == (present.len() + absent) as u64 {
                    set.total = present.len() as u64;
                    set.names.retain(|name| own.contains(&(set.table.clone(), name.clone())));
                }
            }
        }
    }

    /// Binds the absent replicas too. None if the others are not the rest of the record's inventory.
    ///
    /// An absent replica is expected to have the tables of another in its shard, under the UUIDs that the record has for it.
    /// That includes an ALTER which it has yet to replicate.
    pub(crate) fn bind(&self, mut admitted: Admitted, last: &Record) -> Option<Admitted> {
        let (cluster, generations) = (&last.payload.inventory, last.generations());
        if self.replicas.holders(cluster) != admitted.inventory {
            return None;
        }
        let recorded = |replica: &Replica| -> Vec<Option<GenerationIdentity>> {
            let at = cluster.replicas.iter().position(|its| its == replica);
            let own = last.tables_of(&replica.server_uuid);
            let retained = generations.iter().map(|kept| kept.identities.get(at?)?.clone());
            [own.predecessor, Some(own.desired)].into_iter().chain(retained).collect()
        };
        let seen = || admitted.inventory.replicas.iter().zip(&admitted.by_replica);
        let tables = |replica: &Replica| {
            if let Some((_, own)) = seen().find(|(its, _)| *its == replica) {
                return Some(own.clone());
            }
            let (peer, tables) = seen().find(|(its, _)| its.shard == replica.shard)?;
            let like = |table: &GenerationIdentity| {
                let mut pairs = recorded(peer).into_iter().zip(recorded(replica));
                let own =
                    pairs.find_map(|(its, own)| own.filter(|_| its.is_some_and(|its| its.same_table(table))));
                GenerationIdentity {
                    uuid: own.map_or_else(|| table.uuid.clone(), |own| own.uuid),
                    ..table.clone()
                }
            };
            Some(ReplicaTables {
                predecessor: tables.predecessor.as_ref().map(like),
                desired: like(&tables.desired),
            })
        };
        admitted.by_replica = cluster.replicas.iter().map(tables).collect::<Option<_>>()?;
        admitted.inventory = cluster.clone();
        Some(admitted)
    }
}
