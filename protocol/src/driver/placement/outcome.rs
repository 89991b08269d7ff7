//! What a pass over a placement reports, and when the next one is due.

use super::Remembered;
use crate::authority::local::LocalOutcome;
use crate::observation::inventory::Replica;
use crate::placement::{Aim, Planned, Round, Survey};
use crate::record::Transition;
use crate::sql::local::Local;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::*;
use std::cmp::Reverse;

const FIRST_PAUSE_MS: u64 = 100;
/// The longest pause while ClickHouse is working, while something is waited for, and while a person must act.
const WORKING_MS: u64 = 2_000;
const WAITING_MS: u64 = 10_000;
const BLOCKED_MS: u64 = 60_000;
/// How often a settled table is looked at. A replica may have lost it.
const SETTLED_MS: u64 = 300_000;

/// Errors of a statement that a late one got ahead of.
const OVERTAKEN: [u32; 4] =
    [TABLE_ALREADY_EXISTS, UNKNOWN_TABLE, REPLICA_ALREADY_EXISTS, TABLE_WAS_NOT_DROPPED];

pub(super) const LACKS_GRANT: &str =
    "the operator's user lacks a privilege; run the statements of `kubectl publication grants --placement`";

/// Where a pass left the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The goal is reached. Surplus copies may wait for a reclaim, and findings say why one cannot begin.
    Settled,
    /// Not yet. The findings say what stands in the way, if anything does.
    Unsettled,
    /// A transition is needed, and [`super::Request::may_open`] was not set.
    WouldOpen,
    /// The pass was told to stop.
    Held,
    /// C-4 was broken.
    Halted,
}

/// Where the table is, and where it is going.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The replicas that answered and have the live table.
    pub holders: Vec<Replica>,
    /// The replicas that are to hold it.
    pub wanted: Vec<Replica>,
    /// The other replicas that have a copy.
    pub surplus: Vec<Replica>,
    /// What the wanted replicas still have to fetch.
    pub bytes_to_fetch: u64,
    /// The open transition.
    pub operation: Option<Digest>,
    /// J-1: what a `PlacementFinalized` verdict must quote, if there is a replica to give up.
    pub evidence: Option<Digest>,
}

/// The result of [`super::pass`].
#[derive(Debug, Clone)]
pub struct Outcome {
    /// Where it left the table.
    pub state: State,
    /// Whether a transition of the request's owner holds the record. None if that is not known.
    pub open: Option<bool>,
    /// None if the replicas were not judged.
    pub view: Option<View>,
    /// What stands in the way, worst first.
    pub findings: Vec<Finding>,
    /// What ClickHouse is still doing, for people.
    pub progress: Vec<String>,
    /// When to look again.
    pub requeue_ms: u64,
    /// Verified writes of the record.
    pub writes: usize,
    pub(super) advanced: bool,
}

/// The result of [`super::preview`].
#[derive(Debug, Clone)]
pub struct Preview {
    /// Where the table is, and where it would go.
    pub view: View,
    /// What would be sent.
    pub statements: Vec<Planned>,
}

impl View {
    pub(super) fn of(survey: &Survey<'_>, aim: &Aim, transition: &Transition) -> Self {
        let those = |test: &dyn Fn(&Replica) -> bool| -> Vec<Replica> {
            survey.inventory.replicas.iter().filter(|replica| test(replica)).cloned().collect()
        };
        let is_wanted = |replica: &Replica| aim.wanted.contains(&replica.server_uuid);
        let is_silent = |replica: &Replica| {
            !survey.answers(&replica.server_uuid) && transition.involved.contains(&replica.server_uuid)
        };
        Self {
            holders: those(&|replica| survey.serves(&replica.server_uuid)),
            wanted: those(&is_wanted),
            surplus: those(&|replica| {
                !is_wanted(replica) && (survey.has_copy(&replica.server_uuid) || is_silent(replica))
            }),
            bytes_to_fetch: survey.bytes_to_fetch(&aim.wanted),
            operation: None,
            evidence: None,
        }
    }
}

impl Outcome {
    pub(super) fn new() -> Self {
        Self {
            state: State::Unsettled,
            open: None,
            view: None,
            findings: Vec::new(),
            progress: Vec::new(),
            requeue_ms: 0,
            writes: 0,
            advanced: false,
        }
    }

    /// The result of a pass that could not begin.
    pub fn unstarted(finding: Finding, remembered: &mut Remembered) -> Self {
        Self::new().stopped_by(finding).paced(remembered)
    }

    pub(super) fn note<'a>(&mut self, round: &Round, failed: impl Iterator<Item = &'a Finding>) {
        self.state = if round.done { State::Settled } else { State::Unsettled };
        self.findings = failed.filter(|_| !round.done).cloned().collect();
        self.findings.extend(round.findings.iter().cloned());
        self.findings.sort_by_key(|finding| Reverse(finding.severity));
        self.progress.clone_from(&round.progress);
    }

    pub(super) fn stopped_by(self, finding: Finding) -> Self {
        Self { state: State::Unsettled, findings: vec![finding], progress: Vec::new(), ..self }
    }

    pub(super) fn paced(self, remembered: &mut Remembered) -> Self {
        let worst = self.findings.first().map(|finding| finding.severity);
        let is_calm = worst.is_none() && (self.advanced || self.state != State::Unsettled);
        remembered.idle = if is_calm { 0 } else { remembered.idle.saturating_add(1) };
        let pause_ms = FIRST_PAUSE_MS << remembered.idle.min(16);
        let requeue_ms = match (worst, self.state) {
            (Some(Severity::Block), _) => (10 * pause_ms).min(BLOCKED_MS),
            (Some(_), _) => pause_ms.min(WAITING_MS),
            (None, State::Settled) => SETTLED_MS,
            (None, State::Held) => BLOCKED_MS,
            (None, _) => pause_ms.min(WORKING_MS),
        };
        Self { requeue_ms, ..self }
    }
}

pub(super) fn verb(statement: &Local) -> &'static str {
    match statement {
        Local::CreateReplica(..) | Local::CreateGuard(_) => "CREATE TABLE",
        Local::DropSync(_) => "DROP TABLE",
        Local::DropReplica(..) => "SYSTEM DROP REPLICA",
        _ => "RENAME TABLE",
    }
}

/// What a statement's answer means. Whatever it is, the next round goes by the tables.
pub(super) fn failure(verb: &str, replica: &str, sent: LocalOutcome) -> Finding {
    let LocalOutcome::Failed(code) = sent else {
        let message = format!("{replica} did not answer a {verb}; the operator will read its tables again");
        return Rule::V2.waits(ErrorCode::EndpointUnavailable, message);
    };
    let failed = |then: &str| format!("{verb} failed on {replica}: {}; {then}", server_error(code));
    match code {
        ACCESS_DENIED => Rule::V1.blocks(ErrorCode::AccessDenied, failed(LACKS_GRANT)),
        TABLE_SIZE_EXCEEDS_MAX_DROP_SIZE_LIMIT => {
            let then = "raise max_table_size_to_drop in the profile of the operator's user";
            Rule::V3.blocks(ErrorCode::PlacementBlocked, failed(then))
        }
        _ if QueryError::Code(code).is_transient() || OVERTAKEN.contains(&code) => {
            Rule::V2.waits(ErrorCode::PlacementBlocked, failed("retrying"))
        }
        _ => Rule::V2.blocks(ErrorCode::PlacementBlocked, failed("its system.query_log has the reason")),
    }
}
