//! Computes the status of a ClusterPublication from its previous status, the driver's report and the time. It does no I/O and
//! decides nothing.

pub(super) mod checks;
mod evidence;
pub(super) mod partitions;
pub(crate) mod phase_time;
mod progress;
mod repair;
pub(crate) mod stages;
pub(crate) mod stuck;

use crate::api::{
    AcceptedRetryStatus, ClusterPublicationStatus, ErrorStatus, GenerationStatus, MESSAGE_BYTES_MAX, Outcome,
    WaitedForStatus, Word, phase_name,
};
use crate::kubernetes::conditions::cut;
use crate::kubernetes::findings::{error_status, remedy, told};
use crate::kubernetes::room::{Room, fitted};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::admission::checks::Audit;
use publication_protocol::driver::recreated::Listed;
use publication_protocol::driver::{End, Report, RetryStatus, WaitedFor};
use publication_protocol::record::Extension;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;

/// What a pass, or a refusal before it, says.
#[derive(Debug, Clone)]
pub(crate) struct Facts<'a> {
    pub(crate) generation: Option<i64>,
    /// Somebody asked for the object's deletion.
    pub(crate) deleted: bool,
    /// The deadline ended the object before its record could be read.
    pub(crate) release_pending: bool,
    /// Of the object.
    pub(crate) uid: Option<String>,
    pub(crate) operation: Option<String>,
    /// H-2: it has completed, and another operation has taken the record since.
    pub(crate) listed: Option<&'a Listed>,
    pub(crate) root: Option<RootId>,
    /// G-4: retries of a failed DROP.
    pub(crate) retry: RetryStatus,
    /// What the object was waiting for, if the deadline has just ended it.
    pub(crate) waited_for: Option<&'a WaitedFor>,
    /// Of the report's record.
    pub(crate) extension: &'a Extension,
    /// what this pass found of the checks.
    pub(crate) audit: Option<&'a Audit>,
    pub(crate) report: &'a Report,
}

#[cfg(test)]
impl<'a> Facts<'a> {
    /// Of a usual object, for tests that are about the report.
    pub(crate) fn of(report: &'a Report) -> Self {
        Self {
            generation: Some(1),
            deleted: false,
            release_pending: false,
            uid: Some("uid-1".into()),
            operation: None,
            listed: None,
            root: None,
            retry: RetryStatus::default(),
            waited_for: None,
            extension: Box::leak(Box::default()),
            audit: None,
            report,
        }
    }
}

/// The whole new status, in 32 KiB.
pub(crate) fn project(
    old: &ClusterPublicationStatus,
    facts: &Facts<'_>,
    now: &Time,
) -> ClusterPublicationStatus {
    fitted(|room| projected(old, facts, now, room))
}

fn projected(
    old: &ClusterPublicationStatus,
    facts: &Facts<'_>,
    now: &Time,
    room: Room,
) -> ClusterPublicationStatus {
    let report = facts.report;
    let outcome = outcome(report.end);
    let mut new = ClusterPublicationStatus {
        observed_generation: facts.generation,
        outcome,
        operation_id: shown(report, old, facts.operation.clone(), old.operation_id.clone()),
        control_table_root: shown(
            report,
            old,
            facts.root.map(|r| r.to_string()),
            old.control_table_root.clone(),
        ),
        start_time: old.start_time.clone().or_else(|| Some(first_seen(report, now))),
        completion_time: match outcome {
            Some(Outcome::Succeeded | Outcome::Failed) => {
                old.completion_time.clone().or_else(|| Some(now.clone()))
            }
            Some(Outcome::Blocked) | None => None,
        },
        error: error(&report.findings, report.end),
        waited_for: facts.waited_for.map(waited_for).or_else(|| old.waited_for.clone()),
        inputs_digest: facts.retry.inputs_digest.clone(),
        last_handled_requested_at: facts.retry.last_handled.clone(),
        accepted_retry: facts.retry.accepted.as_ref().map(|accepted| AcceptedRetryStatus {
            requested_at: accepted.requested_at.clone(),
            dispatch_epoch: i64::try_from(accepted.epoch).unwrap_or(i64::MAX),
        }),
        ..old.clone()
    };
    match &report.stored {
        Some(stored) => evidence::of_stored(&mut new, stored, report),
        // The witness outlives a record that another operation took (F-2).
        None => {
            new.classification =
                report.class.map(|c| c.as_str().to_owned()).or_else(|| last_seen(old, report));
        }
    }
    if let Some(listed) = facts.listed.filter(|_| !old.holds_record()) {
        evidence::of_history(&mut new, listed);
    }
    if new.dispatch_time.is_none() {
        // before a dispatch, only a rollback that waits for a verdict has evidence.
        new.evidence_digest = report.evidence.map(|evidence| evidence.to_string());
    }
    if report.has_published() {
        // The report's classification is the one that led to the last write.
        new.classification = Some(Word::Completed.as_str().to_owned());
    }
    remember(&mut new, old, report);
    partitions::fit_lists(&mut new, room == Room::FULL);
    checks::project(&mut new, facts, room);
    for replica in &mut new.replicas {
        replica.host = cut(&replica.host, room.host);
        replica.message = replica.message.as_deref().map(|text| cut(text, room.replica));
    }
    new.cause = stuck::cause(report).map(str::to_owned);
    new.conditions = stages::conditions(old, &new, facts, now, room);
    new
}

/// D-1: the tables of both names as they were last seen, until somebody exchanges them by hand: then as they were before, whatever
/// is altered in them afterwards, until they are put back.
fn remember(new: &mut ClusterPublicationStatus, old: &ClusterPublicationStatus, report: &Report) {
    let [target, candidate] =
        [&report.target, &report.candidate].map(|seen| seen.as_ref().map(evidence::generation));
    if target.is_none() && candidate.is_none() {
        return;
    }
    let same = |before: &Option<GenerationStatus>, now: &Option<GenerationStatus>| {
        before.as_ref().zip(now.as_ref()).is_some_and(|(before, now)| before.uuid == now.uuid)
    };
    let exchanged = same(&old.predecessor, &candidate) || same(&old.desired, &target);
    let (target, candidate) = if exchanged { (None, None) } else { (target, candidate) };
    new.predecessor = target.or_else(|| old.predecessor.clone());
    new.desired = candidate.or_else(|| old.desired.clone());
}

/// What the replicas were seen to be stays true for people and alerts while nobody can look.
fn last_seen(old: &ClusterPublicationStatus, report: &Report) -> Option<String> {
    let open = matches!(report.end, End::Waiting | End::Stalled) && old.holds_record();
    old.classification.clone().filter(|_| open)
}

/// C-14, F-2: what was shown with a version stays the witness until a record is seen again, whatever root the cluster
/// has by now.
fn shown(
    report: &Report,
    old: &ClusterPublicationStatus,
    now: Option<String>,
    before: Option<String>,
) -> Option<String> {
    let witness = report.stored.is_none() && old.authority_version.is_some();
    if witness { before.or(now) } else { now.or(before) }
}

/// A first pass can end with everything done: it began no later than its record.
fn first_seen(report: &Report, now: &Time) -> Time {
    let prepared = report.stored.as_ref().map(|stored| time(stored.record.payload.prepared_ms));
    prepared.filter(|prepared| prepared < now).unwrap_or_else(|| now.clone())
}

/// C-14: what the status shows before the first dispatching CAS.
pub(crate) fn witness(
    old: &ClusterPublicationStatus,
    facts: (Option<i64>, &str, RootId, u64),
    now: &Time,
) -> ClusterPublicationStatus {
    let (generation, operation, root, version) = facts;
    ClusterPublicationStatus {
        observed_generation: generation,
        outcome: None,
        phase: Some(phase_name(Phase::Prepared)),
        operation_id: Some(operation.to_owned()),
        control_table_root: Some(root.to_string()),
        authority_version: i64::try_from(version).ok(),
        dispatch_epoch: Some(0),
        start_time: old.start_time.clone().or_else(|| Some(now.clone())),
        error: None,
        conditions: stages::witnessed(&old.conditions, generation, now),
        ..old.clone()
    }
}

fn outcome(end: End) -> Option<Outcome> {
    match end {
        End::Succeeded => Some(Outcome::Succeeded),
        End::Failed => Some(Outcome::Failed),
        End::Stalled | End::Halted => Some(Outcome::Blocked),
        End::Waiting | End::Gone => None,
    }
}

fn error(findings: &[Finding], end: End) -> Option<ErrorStatus> {
    const CREATE_AGAIN: &str = "The spec is immutable: create it again with the risk and this candidate.";
    let first = findings.first()?;
    let suffix = format!(" ({})", first.rule);
    let (_, text) = told(findings, MESSAGE_BYTES_MAX - suffix.len())?;
    let message = format!("{}{suffix}", cut(&text, MESSAGE_BYTES_MAX - suffix.len()));
    let mut remedy = remedy(findings, MESSAGE_BYTES_MAX);
    if !first.risks.is_empty() && end == End::Stalled {
        remedy =
            Some(cut(format!("{CREATE_AGAIN} {}", remedy.unwrap_or_default()).trim_end(), MESSAGE_BYTES_MAX));
    }
    Some(ErrorStatus { message, remedy, ..error_status(first) })
}

fn waited_for(what: &WaitedFor) -> WaitedForStatus {
    WaitedForStatus {
        code: what.code.map(|code| code.as_str().to_owned()),
        message: cut(&what.message, MESSAGE_BYTES_MAX),
    }
}

pub(crate) fn time(ms: u64) -> Time {
    let second = i64::try_from(ms / 1000).unwrap_or(0);
    Time(
        k8s_openapi::jiff::Timestamp::from_second(second).unwrap_or(k8s_openapi::jiff::Timestamp::UNIX_EPOCH),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build;

    // proves: D-1
    #[test]
    fn tables_that_somebody_exchanged_by_hand_are_remembered_as_they_were() {
        let seen = |number: u64| (number > 0).then(|| build::generation(number));
        let shown = |number: u64| seen(number).as_ref().map(evidence::generation);
        let mut status = ClusterPublicationStatus::default();
        for (what, target, candidate, remembered) in [
            ("the first look", 1, 2, (1, 2)),
            ("built anew", 1, 3, (1, 3)),
            ("another one published", 4, 3, (4, 3)),
            ("nobody could look", 0, 0, (4, 3)),
            ("exchanged", 3, 4, (4, 3)),
            ("put back", 4, 3, (4, 3)),
            ("renamed", 3, 0, (4, 3)),
            ("put back, and built anew", 4, 5, (4, 5)),
        ] {
            let report = Report {
                target: seen(target),
                candidate: seen(candidate),
                ..Report::of_nothing(End::Waiting, vec![])
            };
            status = project(&status, &Facts::of(&report), &time(1));
            assert_eq!(
                (&status.predecessor, &status.desired),
                (&shown(remembered.0), &shown(remembered.1)),
                "{what}"
            );
        }
    }
}
