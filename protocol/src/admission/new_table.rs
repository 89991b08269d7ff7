//! the checks of D-1, for a new table that is the target on some replicas and has another name on the rest.
//!
//! The replicas are read once for each name. The answers are put together as they would be if nothing had been renamed.

use super::Terms;
use super::checks::{CheckTerms, ContentAnswer, ContentAsk, recheck};
use super::revalidation::Revalidation;
use crate::admission::revalidation::revalidate;
use crate::observation::generation::TableFact;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk, Scope};
use crate::record::Record;
use crate::types::code::ErrorCode;
use crate::types::identity::{Names, ServerUuid};
use crate::types::rule::Rule;

/// Replicas that have the two tables under the same names.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    /// The new table's name.
    pub(crate) new: String,
    /// The name of the old table, or one that is absent if there is none.
    pub(crate) old: String,
    pub(crate) servers: Vec<ServerUuid>,
}

impl Place {
    /// Groups the replicas, given as their server and the names of the new and the old table.
    pub(crate) fn all<'a>(replicas: impl Iterator<Item = (&'a ServerUuid, &'a str, &'a str)>) -> Vec<Self> {
        let mut places: Vec<Self> = Vec::new();
        for (server, new, old) in replicas {
            match places.iter_mut().find(|place| place.new == new && place.old == old) {
                Some(place) => place.servers.push(server.clone()),
                None => places.push(Self { new: new.into(), old: old.into(), servers: vec![server.clone()] }),
            }
        }
        places
    }

    pub(crate) fn ask(&self, names: &Names) -> ReplicasAsk {
        ReplicasAsk {
            scope: Scope::Each,
            cluster: names.cluster.clone(),
            database: names.database.clone(),
            names: vec![self.old.clone(), self.new.clone()],
            health_of: Some(self.new.clone()),
            count_of: Some(self.new.clone()),
        }
    }

    /// Adds what this place's replicas answered to [`Self::ask`].
    pub(crate) fn collect(&self, names: &Names, answer: &ReplicasAnswer, all: &mut ReplicasAnswer) {
        let renamed = |replica: &ReplicaAnswer| {
            let fact = |(name, of): (&String, &String)| -> Option<(String, TableFact)> {
                Some((name.clone(), replica.tables.get(of)?.clone()))
            };
            let pairs = [(&names.target, &self.old), (&names.candidate, &self.new)];
            ReplicaAnswer { tables: pairs.into_iter().filter_map(fact).collect(), ..replica.clone() }
        };
        let own = answer.replicas.iter().filter(|replica| self.servers.contains(&replica.server_uuid));
        all.replicas.extend(own.map(renamed));
        if all.failures.is_empty() {
            all.failures.clone_from(&answer.failures);
        }
    }

    pub(crate) fn content_ask(&self, names: &Names, checks: &CheckTerms) -> ContentAsk {
        ContentAsk { table: self.new.clone(), target: self.old.clone(), ..ContentAsk::new(names, checks) }
    }

    /// Adds what this place's replicas answered to [`Self::content_ask`]. The others may have failed for lack of the name.
    pub(crate) fn collect_contents(&self, answer: &ContentAnswer, all: &mut ContentAnswer) {
        all.replicas
            .extend(answer.replicas.iter().filter(|(server, _)| self.servers.contains(server)).cloned());
    }
}

/// Convergence and `rows`. What admission accepted about the old table is not asked again, so the record alone is enough.
pub(crate) fn judge(
    record: &Record,
    declared_internal_replication: bool,
    terms: &Terms,
    collected: &ReplicasAnswer,
) -> Revalidation {
    let terms = Terms { unreplicated_targets: true, ..terms.clone() };
    revalidate(record, declared_internal_replication, &terms, collected)
}

/// Whether the new table still has the content that was checked and approved. The checks do not run again.
pub(crate) fn judge_content(record: &Record, checks: &CheckTerms, answer: &ContentAnswer) -> Revalidation {
    // the results are bound to the replicas that the checks saw.
    let seen = record.without_absent();
    let record = seen.as_ref().unwrap_or(record);
    match recheck(record, record.extension.checked.as_deref(), checks, answer) {
        Revalidation::Changed(finding) if finding.code == ErrorCode::ChecksRunning => Revalidation::Changed(
            Rule::Q2.blocks(ErrorCode::CheckNotRun, "checks: the tables changed after they were checked"),
        ),
        other => other,
    }
}
