//! Decides whether a candidate may be published, and only reads to do so. The operator and the `plan` command both run this code.
//!
//! [`admission`] lists the steps before the Keeper record is taken, and [`last_check()`] those before the statement is sent.
//! Both are pure. A step that lacks a fact names the [`Read`]; the caller performs it, adds the answer to the [`Facts`] and
//! calls again.
#![allow(
    clippy::result_large_err,
    reason = "the error is the next read, which costs far more than moving it"
)]

mod last_check;
mod reads;
mod review;
mod steps;

pub(crate) use last_check::{LastSeen, Objection, last_check};
pub use reads::{Answer, Facts, Read};
pub use review::{Preview, Review, Standing, admission_ask, preview, review};
pub(crate) use review::{drifted, expired, held_against, held_by};
pub(crate) use steps::writers;

use crate::admission::checks::Audit;
use crate::admission::placed::Located;
use crate::admission::references::Assessment;
use crate::admission::rollups::Link;
use crate::admission::{Admitted, preflight};
use crate::authority::control_table::ControlTableSeen;
use crate::driver::intent::Intent;
use crate::observation::database::ReplicatedDatabase;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::StoredRecord;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use std::collections::BTreeSet;

/// The order of admission. The operator stops at the first step that objects. `plan` goes on, to report everything at once.
pub(crate) fn admission(publication: &Examination<'_>) -> Examined {
    let order: [(Topic, Judge); 20] = [
        (Topic::History, steps::history),
        (Topic::Replicas, steps::replicas),
        // A recovering replica seems to lack tables that it has, so its database is judged before them.
        (Topic::Database, steps::database),
        (Topic::Placement, steps::placement),
        (Topic::Tables, steps::tables),
        (Topic::ControlTable, steps::control_table),
        // The steps below may scan rows, which is wasted on a publication that has to wait anyway.
        (Topic::Turn, steps::turn),
        (Topic::Age, steps::age),
        (Topic::Age, steps::target_writes),
        (Topic::CandidateName, steps::candidate_name),
        (Topic::Partitions, steps::partitions),
        (Topic::Age, steps::partition_writes),
        (Topic::Distribution, steps::distribution),
        (Topic::Preflight, steps::room),
        (Topic::Preflight, steps::preflight),
        (Topic::References, steps::references),
        (Topic::Rebuild, steps::rebuild_proof),
        // Late, so that nobody is asked to approve a candidate that another step refuses.
        (Topic::Checks, steps::checks),
        // After the checks, because every pass that waits for them would repeat the scan.
        (Topic::Partitions, steps::deadlines),
        (Topic::Rebuild, steps::rebuild_pause),
    ];
    let mut found = Examined::of(publication.intent.names.clone());
    for (topic, judge) in order {
        match judge(publication, &mut found) {
            Ok(()) => continue,
            Err(Stop::Needs(read)) => found.needs.push(read),
            Err(Stop::Against(findings)) => found.against.push((topic, findings)),
        }
        if publication.purpose != Purpose::Plan {
            break;
        }
    }
    found
}

/// What a step of admission is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topic {
    /// What the Keeper record remembers: used names, newer publications and retained tables (B-7, R-6, T-1).
    History,
    /// The read of both tables on every replica (B-1, B-2).
    Replicas,
    /// Every replica follows the log of a `Replicated` database (P-6).
    Database,
    /// The tables are on the replicas that a TablePlacement names (V-4).
    Placement,
    /// Identities, replication, writers and row counts (B-7, B-8, N-2).
    Tables,
    /// The control table is bound to these replicas (B-5).
    ControlTable,
    /// The publication is not suspended, no older one is waiting, and no surplus copy has to go first.
    Turn,
    /// The candidate was created after the live table, and after the last write to it.
    Age,
    /// A candidate of partitions is not a target itself, because it will be dropped (T-1).
    CandidateName,
    /// What REPLACE PARTITION needs (T-2).
    Partitions,
    /// Each row is on the shard that the sharding key selects (P-5).
    Distribution,
    /// Grants, dependents, limits, versions, and room for the old table (B-4, B-9, R-9).
    Preflight,
    /// No row loses its parent (U-1, U-2).
    References,
    /// The author's checks, and the approval.
    Checks,
    /// The rebuild has proved its copy, and then has paused the writers (Y-5, Y-6).
    Rebuild,
}

/// A publication, its Keeper record, and what has been read for it so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Examination<'a> {
    pub(crate) intent: &'a Intent,
    /// None if the target has no record yet.
    pub(crate) stored: Option<&'a StoredRecord>,
    /// The control table on each replica. None if `plan` could not read it.
    pub(crate) control_tables: Option<&'a [(ServerUuid, ControlTableSeen)]>,
    pub(crate) in_set: bool,
    /// The version of the candidate whose rows an earlier scan found on the right shards.
    pub(crate) distribution_proved: Option<Digest>,
    pub(crate) purpose: Purpose,
    pub(crate) facts: &'a Facts,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The operator takes the record if nothing objects.
    Publish,
    /// The operator must not begin now, but reports what is wrong with the tables.
    Wait,
    Plan,
}

/// What the steps have found. It is final when it `needs` nothing.
#[derive(Debug, Clone)]
pub struct Examined {
    /// The reads that steps are waiting for.
    pub needs: Vec<Read>,
    /// The steps that object. One without findings is waiting for the operator.
    pub against: Vec<(Topic, Vec<Finding>)>,
    /// A rollback's candidate has the name that its table has now.
    pub names: Names,
    /// The replicas' tables, without the replicas that do not hold a placed target.
    pub holders: ReplicasAnswer,
    /// None if the replicas do not agree on who they are.
    pub subject: Option<preflight::Subject>,
    /// What the record would bind, if the tables are admissible.
    pub admitted: Option<Admitted>,
    /// The results of the references.
    pub references: Option<Assessment>,
    /// The results of the checks, with those of the references.
    pub audit: Option<Audit>,
    /// The ways from the target to the rollups that follow it (Z-1).
    pub links: BTreeSet<Link>,
    /// What holds nothing back. A status cuts a long list, so the most important come first.
    pub(crate) warnings: Vec<Finding>,
    pub(crate) located: Located,
    pub(crate) distribution_proved: Option<Digest>,
    database: Option<ReplicatedDatabase>,
}

impl Examined {
    fn of(names: Names) -> Self {
        Self {
            needs: Vec::new(),
            against: Vec::new(),
            names,
            holders: ReplicasAnswer::default(),
            subject: None,
            admitted: None,
            references: None,
            audit: None,
            links: BTreeSet::new(),
            warnings: Vec::new(),
            located: Located::default(),
            distribution_proved: None,
            database: None,
        }
    }
}

type Judge = fn(&Examination<'_>, &mut Examined) -> Result<(), Stop>;

/// Why a step has not passed.
enum Stop {
    Needs(Read),
    Against(Vec<Finding>),
}

impl From<Read> for Stop {
    fn from(read: Read) -> Self {
        Self::Needs(read)
    }
}

impl From<Vec<Finding>> for Stop {
    fn from(findings: Vec<Finding>) -> Self {
        Self::Against(findings)
    }
}

impl From<Finding> for Stop {
    fn from(finding: Finding) -> Self {
        Self::Against(vec![finding])
    }
}
