//! Finds problems that a publication would otherwise meet halfway, such as missing grants, dependent views, or a table too large
//! to drop. It only judges facts that were read from every replica, before the Keeper record is taken.
//! Rules B-4, B-7 and B-9.

pub mod aftermath;
mod breakage;
pub(crate) mod columns;
mod coverage;
mod dependents;
pub mod drop_limit;
mod facts;
pub mod grants;
mod groups;
pub mod hidden;
pub(crate) mod leftover;
pub mod merge;
pub mod rights;
pub mod server_settings;
mod subject;
mod usage;
pub mod versions;

pub use crate::observation::backlog::{Backlog, EntryState};
pub use drop_limit::RetainedSizes;
pub use subject::Subject;

pub use grants::cluster_rights;

pub use facts::{
    Accepted, ConfiguredDictionary, Definition, DependentKind, FailedRead, Grant, Limits, Policy,
    PreflightAnswer, PreflightAsk, ReplicaFacts, ReplicaSet, TableUse,
};

use crate::admission::Admitted;
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::read_failure;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use rights::{Grantee, Right};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// What an admission asks for (see [`PreflightAsk::backlog`]).
pub fn ask(names: &Names, bound: &Admitted) -> PreflightAsk {
    Subject::of(bound).ask(names)
}

/// All findings, worst first; the warnings hold nothing back.
pub fn judge(names: &Names, accepted: &Accepted, bound: &Admitted, answer: &PreflightAnswer) -> Vec<Finding> {
    Subject::of(bound).judge(names, accepted, answer)
}

/// Reads that failed, with every right that is missing at an endpoint in one finding; and replicas that said
/// nothing at all.
fn unread(inventory: &Inventory, answer: &PreflightAnswer, to: &Grantee<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut denied: BTreeMap<&str, Vec<Right>> = BTreeMap::new();
    let mut failed = BTreeSet::new();
    for read in &answer.failures {
        match read.failure {
            ReadFailure::AccessDenied => {
                denied.entry(&read.endpoint).or_default().extend(read.needs);
            }
            failure => {
                failed.insert((&read.endpoint, failure));
            }
        }
    }
    for (endpoint, needs) in denied {
        findings.push(refusal(endpoint, &needs, to));
    }
    findings.extend(failed.into_iter().map(|(endpoint, failure)| read_failure(endpoint, failure)));
    if findings.is_empty() {
        for replica in &inventory.replicas {
            let answers = answer.replicas.iter().filter(|m| m.server_uuid == replica.server_uuid).count();
            if answers != 1 {
                let message = format!(
                    "{} returned {answers} responses to the preflight checks, expected one",
                    inventory.name_of(replica)
                );
                findings.push(Rule::B2.waits(ErrorCode::EndpointUnavailable, message));
            }
        }
    }
    findings.sort_by_key(|finding| Reverse(finding.severity));
    findings
}

/// A read that was refused at an endpoint, and what to run there.
pub fn refusal(endpoint: &str, needs: &[Right], to: &Grantee<'_>) -> Finding {
    let remedy = grants::remedy(needs, to);
    let message =
        format!("grants: {endpoint} denied a read that the preflight checks need; run there: {remedy}");
    Rule::B4.blocks(ErrorCode::AccessDenied, message)
}

/// A table of another name, anywhere on a replica, replicates under the candidate's path.
fn path_taken(names: &Names, facts: &ReplicaFacts, replica: &str) -> Vec<Finding> {
    let own = TableName { database: names.database.clone(), table: names.candidate.clone() };
    let others: BTreeSet<&TableName> = facts.same_path.iter().filter(|found| **found != own).collect();
    others
        .into_iter()
        .map(|other| {
            let message = format!(
                "candidate: {}.{} on {replica} has the same replication path; give the candidate its own path, preferably with {{uuid}}",
                other.database, other.table
            );
            Rule::B7.blocks(ErrorCode::CandidateInvalid, message)
        })
        .collect()
}

/// G-3: with the last replica of a table, a server removes everything below its path in Keeper.
fn below_target(names: &Names, facts: &ReplicaFacts, replica: &str) -> Vec<Finding> {
    let below = |found: &TableName| {
        let TableName { database, table } = found;
        let own = *database == names.database && *table == names.candidate;
        let (code, whose) = if own {
            (ErrorCode::CandidateInvalid, "candidate: its replication path".to_owned())
        } else {
            (ErrorCode::TargetInvalid, format!("target: the replication path of {database}.{table}"))
        };
        let message = format!(
            "{whose} on {replica} is below that of {}; dropping the old table would delete it from Keeper",
            names.target
        );
        Rule::G3.blocks(code, message).remedied(remedies::PATH_BELOW)
    };
    facts.below_target.iter().collect::<BTreeSet<_>>().into_iter().map(below).collect()
}

/// B-5: one that the probe of the cluster could not see, for want of a right that is there by now.
fn other_control_table(facts: &ReplicaFacts, own: &TableName, replica: &str) -> Option<Finding> {
    let is_other = |found: &&Definition| {
        found.engine == "KeeperMap" && found.name.table == own.table && found.name.database != own.database
    };
    facts.definitions.iter().find(is_other).map(|found| {
        let message = format!(
            "{replica}: {} exists in database {} too, not only in controlDatabase {}; a PublicationCluster with that controlDatabase owns it",
            own.table, found.name.database, own.database
        );
        Rule::B5.blocks(ErrorCode::CapabilityMissing, message).remedied(remedies::CONTROL_TABLE_KEPT)
    })
}

/// B-4, D-3: entries of an older format keep no settings, and the token is one: what was sent would never be found again.
pub const ENTRY_FORMAT_MIN: u64 = 2;

/// A replica whose user writes such entries.
pub fn old_entries(replica: &str) -> Finding {
    let message =
        format!("distributed_ddl_entry_format_version is below {ENTRY_FORMAT_MIN} on {replica}; raise it");
    Rule::B4.blocks(ErrorCode::CapabilityMissing, message)
}

/// An older entry that a statement of ours would wait behind. It is waited for like our own, hence said and not held
/// against the operation: no finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Older {
    /// Its name.
    pub entry: String,
    /// Since its creation, by the clock of the server that was asked.
    pub age_s: u64,
    /// Replicas on which it is the oldest that is unfinished, by replica.
    pub replicas: Vec<String>,
}

impl Older {
    /// The rule that speaks of it.
    pub const RULE: &'static str = "D-2";
}

impl fmt::Display for Older {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { entry, age_s, replicas } = self;
        let on = replicas.join(", ");
        write!(
            f,
            "DDL queue: {entry} has been unfinished on {on} for {age_s} s; the operator's statement would wait behind it"
        )
    }
}

/// Each host runs its entries in order. In the order of the replicas.
pub fn backlog(inventory: &Inventory, entries: &[Backlog]) -> Vec<Older> {
    let mut replicas: Vec<&Replica> = inventory.replicas.iter().collect();
    replicas.sort_by_key(|replica| (replica.shard, replica.number));
    let mut found: Vec<Older> = Vec::new();
    for replica in replicas {
        let own = entries.iter().filter(|entry| (&entry.host, entry.port) == (&replica.host, replica.port));
        let Some(oldest) = own.max_by_key(|entry| (entry.age_s, Reverse(&entry.entry))) else { continue };
        if let Some(known) = found.iter_mut().find(|older| older.entry == oldest.entry) {
            known.replicas.push(inventory.name_of(replica));
            known.age_s = known.age_s.max(oldest.age_s);
        } else {
            let (entry, age_s) = (oldest.entry.clone(), oldest.age_s);
            found.push(Older { entry, age_s, replicas: vec![inventory.name_of(replica)] });
        }
    }
    found
}
