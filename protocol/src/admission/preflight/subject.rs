//! What preflight is about: all of it once it is known what would be bound, and as much of it as the members' answers
//! show before that, so that a report is whole.

use super::rights::{DatabaseScope, Grantee};
use super::{
    Accepted, ENTRY_FORMAT_MIN, MemberFacts, PreflightAnswer, PreflightAsk, below_target, dependents, grants,
    old_entries, other_facade, path_taken, replica_sets, too_large, unread, versions,
};
use crate::admission::{Bound, inventory};
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Member};
use crate::observation::members::MembersAnswer;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use std::cmp::Reverse;

/// Members and names, as far as preflight needs them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Subject {
    /// The members.
    pub inventory: Inventory,
    /// Something bears the target's name: it would be exchanged, and dropped.
    pub(super) replaces: bool,
    /// Replication path of the target; none = it is not one generation on every member.
    pub(super) target_path: Option<String>,
    /// Replication path of the candidate; none = it is not one generation on every member.
    pub(super) path: Option<String>,
}

impl Subject {
    /// Of what would be bound.
    pub fn of(bound: &Bound) -> Self {
        let replaces = bound.predecessor.is_some();
        Self {
            inventory: bound.inventory.clone(),
            replaces,
            target_path: bound.predecessor.as_ref().map(|old| old.zookeeper_path.clone()),
            path: Some(bound.desired.zookeeper_path.clone()),
        }
    }

    /// Of what the members show, admissible or not; none = they do not agree on who they are (B-1, B-2).
    pub fn seen(names: &Names, declared_internal_replication: bool, answer: &MembersAnswer) -> Option<Self> {
        let inventory = inventory(&names.cluster, declared_internal_replication, answer).ok()?;
        let facts = |name: &String| -> Vec<&TableFact> {
            answer.members.iter().filter_map(|member| member.tables.get(name)).collect()
        };
        let one = |name: &String| -> Option<GenerationIdentity> {
            let facts = facts(name);
            let first = facts.first()?.identity()?;
            let all = facts.len() == inventory.members.len();
            (all && facts.iter().all(|fact| fact.identity() == Some(first))).then(|| first.clone())
        };
        let replaces = facts(&names.target).iter().any(|fact| **fact != TableFact::Absent);
        let path = |name: &String| one(name).map(|generation| generation.zookeeper_path);
        let (target_path, path) = (path(&names.target), path(&names.candidate));
        Some(Self { inventory, replaces, target_path, path })
    }

    /// What to read, without the queue's backlog.
    pub fn ask(&self, names: &Names) -> PreflightAsk {
        PreflightAsk {
            cluster: names.cluster.clone(),
            database: names.database.clone(),
            target: names.target.clone(),
            candidate: names.candidate.clone(),
            zookeeper_path: self.path.clone().unwrap_or_default(),
            replaced_path: self.target_path.clone(),
            backlog: false,
        }
    }

    /// All findings, worst first.
    pub fn judge(&self, names: &Names, accepted: &Accepted, answer: &PreflightAnswer) -> Vec<Finding> {
        let databases = [DatabaseScope::Name(names.database.clone())];
        let to = Grantee { user: None, databases: &databases, facade: &answer.facade };
        let mut findings = unread(&self.inventory, answer, &to);
        if !findings.is_empty() {
            // A partial answer is never evidence (B-2).
            return findings;
        }
        // By replica, not as the answers came: each look says the same of the same facts.
        let its = |member: &Member| answer.members.iter().find(|f| f.server_uuid == member.server_uuid);
        let members: Vec<(String, &MemberFacts)> =
            self.inventory.members.iter().filter_map(|m| Some((m.name(), its(m)?))).collect();
        findings.extend(dependents::findings(names, &accepted.dependents, &members));
        for (member, facts) in &members {
            findings.extend(grants::missing(names, self.replaces, &to, facts, member));
            if self.path.is_some() {
                findings.extend(path_taken(names, facts, member));
            }
            findings.extend(other_facade(facts, &answer.facade, member));
            if facts.limits.entry_format.is_some_and(|version| version < ENTRY_FORMAT_MIN) {
                findings.push(old_entries(member));
            }
            if self.replaces {
                findings.extend(below_target(names, facts, member));
                findings.extend(too_large(names, facts, member));
            }
        }
        findings.extend(replica_sets(names, self, &members));
        findings.extend(versions::findings(&members, &accepted.untested_versions));
        findings.sort_by_key(|finding| Reverse(finding.severity));
        findings
    }
}
