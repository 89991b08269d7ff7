//! What preflight is about: all of it once it is known what would be bound, and as much of it as the replicas' answers
//! show before that, so that a report is whole.

use super::dependents::Effects;
use super::drop_limit::{detached_parts, too_large};
use super::rights::{DatabaseScope, Grantee};
use super::{
    Accepted, ENTRY_FORMAT_MIN, PreflightAnswer, PreflightAsk, ReplicaFacts, below_target, dependents,
    grants, groups, hidden, old_entries, other_control_table, path_taken, server_settings, unread, versions,
};
use crate::admission::convergence::{allows_empty_shards, empty_shards};
use crate::admission::layout::{Layout, Side};
use crate::admission::rebuild::Gate;
use crate::admission::{Admitted, Terms, inventory};
use crate::observation::database::is_replicated;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::others::Others;
use crate::observation::replicas::ReplicasAnswer;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RowExpectation};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Replicas and names, as far as preflight needs them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Subject {
    /// The replicas.
    pub inventory: Inventory,
    /// V-4: the rest of the cluster. Their dependents, grants and settings count too.
    others: Others,
    /// Something bears the target's name: it would be exchanged, and dropped.
    pub(super) replaces: bool,
    /// P-6: the statements have `ON CLUSTER`.
    pub(super) on_cluster: bool,
    /// T-1: the target stays, and the candidate is dropped.
    partial: bool,
    /// G-3: somebody has asked to keep the old table.
    retains: bool,
    /// the author has not waived the target's rows.
    protects_rows: bool,
    /// T-6: the inserts into the target are delayed.
    delays: bool,
    /// B-12, N-10: what the dependents have to bear.
    effects: Effects,
    /// Y-9: the publication is the switch of a rebuild.
    is_rebuild: bool,
    /// The candidate is a retained table, which was live before.
    is_rollback: bool,
    /// The target on each replica; none = it is not one table on every replica.
    target: Option<Vec<GenerationIdentity>>,
    /// The same of the candidate.
    candidate: Option<Vec<GenerationIdentity>>,
    /// P-2: shards in which the candidate has no rows.
    empty_shards: Vec<u32>,
}

impl Subject {
    /// Of what would be bound.
    pub fn of(admitted: &Admitted) -> Self {
        let tables = || admitted.by_replica.iter();
        Self {
            inventory: admitted.inventory.clone(),
            others: admitted.others.clone(),
            replaces: admitted.predecessor.is_some(),
            on_cluster: admitted.database.is_none(),
            partial: admitted.partial.is_some(),
            retains: admitted.retention.is_on_purpose(),
            delays: false,
            protects_rows: false,
            effects: Effects::default(),
            is_rebuild: false,
            is_rollback: false,
            target: tables().map(|tables| tables.predecessor.clone()).collect(),
            candidate: Some(tables().map(|tables| tables.desired.clone()).collect()),
            empty_shards: admitted.empty_shards.clone(),
        }
    }

    /// Of what the replicas show, admissible or not; none = they do not agree on who they are (B-1, B-2).
    pub fn seen(names: &Names, declared_internal_replication: bool, answer: &ReplicasAnswer) -> Option<Self> {
        let inventory = inventory(&names.cluster, declared_internal_replication, answer).ok()?;
        let fact = |replica: &Replica, name: &str| {
            answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?.tables.get(name)
        };
        // Whether the platform accepts an unreplicated target is for admission to say.
        let lenient = Terms { unreplicated_targets: true, ..Terms::unguarded() };
        let one = |side: Side, name: &str| -> Option<Vec<GenerationIdentity>> {
            let identities =
                inventory.replicas.iter().map(|m| fact(m, name)?.identity()).collect::<Option<_>>()?;
            let layout = Layout { side, name, inventory: &inventory, identities };
            layout.faults(&lenient).is_empty().then(|| layout.identities.into_iter().cloned().collect())
        };
        let bears =
            |replica: &Replica| fact(replica, &names.target).is_some_and(|it| *it != TableFact::Absent);
        let replaces = inventory.replicas.iter().any(bears);
        let (target, candidate) = (one(Side::Target, &names.target), one(Side::Candidate, &names.candidate));
        let empty_shards = empty_shards(&inventory.groups(candidate.iter().flatten()), answer);
        Some(Self {
            inventory,
            others: Others::default(),
            replaces,
            on_cluster: !is_replicated(answer),
            partial: names.is_partial(),
            retains: false,
            delays: false,
            protects_rows: false,
            effects: Effects::default(),
            is_rebuild: false,
            is_rollback: false,
            target,
            candidate,
            empty_shards,
        })
    }

    /// P-2: with what the author allows.
    #[must_use]
    pub fn under(mut self, rows: RowExpectation, terms: &Terms) -> Self {
        self.partial = terms.partitions.apply();
        self.retains = !self.partial && terms.retention.is_on_purpose();
        self.delays = self.partial && terms.watches_writes();
        self.protects_rows = !self.partial && terms.watches_writes() && !terms.discards_writes;
        self.is_rebuild = terms.rebuild.is_some();
        self.is_rollback = terms.retention.restores.is_some();
        let siblings = terms.references.siblings.iter();
        self.effects = Effects {
            is_rollback: self.is_rollback,
            keeps_old_rows: self.replaces && terms.retention.seconds.is_some() && !self.is_rollback,
            keeps_the_rows: self.is_rebuild,
            changed_views: terms.rebuild.iter().flat_map(Gate::changed_views).collect(),
            accepts_stale_views: terms.accepts_stale_views,
            rollups_follow: !terms.rollups.databases.is_empty(),
            partitions: terms.partitions.list.clone(),
            also_published: siblings.map(|other| (other.table.clone(), other.partitions.clone())).collect(),
        };
        if allows_empty_shards(rows, terms) || self.partial {
            self.empty_shards.clear();
        }
        self
    }

    /// N-10: notes that the candidate has the rows of the target, so that no view goes stale.
    pub(crate) fn keeps_the_rows(&mut self) {
        self.effects.keeps_the_rows = true;
    }

    /// V-4: with the replicas that were taken out of the answer.
    #[must_use]
    pub fn beside(self, others: Others) -> Self {
        Self { others, ..self }
    }

    /// Every replica, also those that do not hold a placed table.
    pub fn cluster(&self) -> Inventory {
        self.others.whole(&self.inventory)
    }

    /// What to read, without the queue's backlog.
    pub fn ask(&self, names: &Names) -> PreflightAsk {
        let path = |table: &Option<Vec<GenerationIdentity>>| {
            Some(table.as_ref()?.iter().find(|identity| identity.is_replicated())?.zookeeper_path.clone())
        };
        let replaced = if self.partial { &self.candidate } else { &self.target };
        let in_part = self.effects.also_published.iter().filter(|(_, partitions)| !partitions.is_empty());
        PreflightAsk {
            rollups: in_part.map(|(table, _)| table.clone()).collect(),
            ..PreflightAsk::of(names, path(&self.candidate).unwrap_or_default(), path(replaced))
        }
    }

    /// Z-1: the materialized views whose tables must follow the publication, on any replica.
    pub(crate) fn following_views(&self, names: &Names, answer: &PreflightAnswer) -> BTreeSet<TableName> {
        answer.replicas.iter().flat_map(|facts| dependents::following(names, facts, &self.effects)).collect()
    }

    /// All findings, worst first.
    pub fn judge(&self, names: &Names, accepted: &Accepted, answer: &PreflightAnswer) -> Vec<Finding> {
        let databases = [DatabaseScope::Name(names.database.clone())];
        let to = Grantee { user: None, databases: &databases, control_table: &answer.control_table };
        let cluster = self.cluster();
        let mut findings = unread(&cluster, answer, &to);
        if !findings.is_empty() {
            // A partial answer is never evidence (B-2).
            return findings;
        }
        // By replica, not as the answers came: each look says the same of the same facts.
        let its = |replica: &Replica| answer.replicas.iter().find(|f| f.server_uuid == replica.server_uuid);
        let facts_of = |inventory: &Inventory| -> Vec<(String, &ReplicaFacts)> {
            inventory.replicas.iter().filter_map(|m| Some((cluster.name_of(m), its(m)?))).collect()
        };
        let (servers, holders) = (facts_of(&cluster), facts_of(&self.inventory));
        findings.extend(hidden::findings(&servers));
        findings.extend(dependents::findings(
            names,
            &accepted.dependents,
            &servers,
            self.is_rebuild,
            &self.effects,
        ));
        findings
            .extend(detached_parts(names, &self.inventory, &answer.replicas).filter(|_| self.protects_rows));
        let dropped = if self.partial { &names.candidate } else { &names.target };
        let dropping = Names { target: dropped.clone(), ..names.clone() };
        for (replica, facts) in &servers {
            findings.extend(grants::missing(names, self, &to, facts, replica));
            if self.candidate.is_some() {
                findings.extend(path_taken(names, facts, replica));
            }
            findings.extend(other_control_table(facts, &answer.control_table, replica));
            if facts.limits.entry_format.is_some_and(|version| version < ENTRY_FORMAT_MIN) {
                findings.push(old_entries(replica));
            }
            if self.replaces {
                findings.extend(below_target(&dropping, facts, replica));
            }
            if self.replaces && !self.partial && !self.retains {
                findings.extend(too_large(names, facts, replica));
            }
            if self.partial {
                let replicated = self.candidate.iter().flatten().any(GenerationIdentity::is_replicated);
                findings.extend(grants::missing_for_partitions(
                    names,
                    replicated,
                    self.delays,
                    &facts.grants,
                    replica,
                ));
            }
        }
        let tables = [
            (Side::Target, &names.target, &self.target),
            (Side::Candidate, &names.candidate, &self.candidate),
        ];
        for (side, name, identities) in tables {
            let identities = identities.as_deref().unwrap_or_default();
            findings.extend(groups::replica_sets((side, name), identities, &self.inventory, &holders));
        }
        let emptied = |shard: &u32| groups::emptied(names, *shard, &self.inventory, &holders);
        findings.extend(self.empty_shards.iter().filter_map(emptied));
        findings.extend(versions::findings(&servers, &accepted.untested_versions));
        // The survey of a rebuild has compared these settings, and a rollback only brings back what was there.
        let is_new_table = !self.is_rebuild && !self.is_rollback;
        let replicas = self.inventory.groups(self.candidate.iter().flatten().filter(|_| is_new_table));
        findings.extend(server_settings::findings(names, &holders, &replicas));
        findings.sort_by_key(|finding| Reverse(finding.severity));
        findings
    }
}
