//! Conditions of a ClusterPublication: which stage it has reached, and what stands against the one it is at. A reason
//! is told by the condition that it concerns and by Ready; stages behind it are Unknown, for nobody has looked at them.

use super::Facts;
use super::{evidence, repair, stuck};
use crate::api::{ClusterPublicationStatus, ConditionType, Outcome, Reason, Word};
use crate::cluster_access::repair::repair_status;
use crate::kubernetes::conditions::{Conditions, cut, is_true, joined};
use crate::kubernetes::findings::told;
use crate::kubernetes::room::Room;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use publication_protocol::driver::Held;
use publication_protocol::observation::inventory::replica_label;
use publication_protocol::record::{Dispatch, Record};
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::phase::Phase;

/// Stands before what is said of a deleted object.
const UNRESOLVED: &str = "the deletion is blocked: ";

/// Reasons to wait although nothing is wrong.
pub(crate) const HELD: [Word; 3] = [Word::Suspended, Word::Stopping, Word::Waiting];

const SENT: &str = "the publishing statement was sent once";
const MAY_BE_SENT: &str = "the publishing statement may have been sent, once at most";

const PUBLISHED: &str = "the new table was published and verified on every replica";
const NO_ROLLBACK: &str = "somebody else has dropped or renamed the old table, so no rollback is possible";

/// What happens after a dispatch.
const AFTERWARDS: [ConditionType; 3] =
    [ConditionType::Dispatched, ConditionType::ReplicasCommitted, ConditionType::CleanedUp];

/// The status condition that shows this finding before the EXCHANGE is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Gate {
    Admitted,
    Converged,
    StoredRecord,
    /// None of them: what was waited for stays as it was told.
    Deadline,
}

impl Gate {
    fn of(code: ErrorCode) -> Self {
        match code {
            ErrorCode::CandidateNotConverged | ErrorCode::RowCountMismatch => Self::Converged,
            ErrorCode::AuthorityConflict | ErrorCode::CasConflict | ErrorCode::CasOutcomeUnknown => {
                Self::StoredRecord
            }
            ErrorCode::AdmissionDeadline => Self::Deadline,
            _ => Self::Admitted,
        }
    }
}

/// What is said of this pass, once.
struct Said {
    gate: Option<Gate>,
    reason: Reason,
    text: String,
}

/// All conditions.
pub(crate) fn conditions(
    old: &ClusterPublicationStatus,
    new: &ClusterPublicationStatus,
    facts: &Facts<'_>,
    now: &Time,
    room: Room,
) -> Vec<Condition> {
    let mut c = Conditions::new(&old.conditions, new.observed_generation, now.clone()).within(room.condition);
    let said = said(facts, room);
    let record = facts.report.stored.as_ref().map(|s| &s.record);
    match record.filter(|record| record.phase != Phase::Released) {
        Some(record) => holding(&mut c, record, facts, room),
        None if facts.report.has_published() => listed(&mut c),
        // The record could not be read: nothing new is known of what was dispatched.
        None if old.holds_record() && record.is_none() => {
            for kind in
                [ConditionType::Admitted, ConditionType::CandidateConverged, ConditionType::SlotAcquired]
            {
                c.keep(kind);
            }
            AFTERWARDS.into_iter().for_each(|kind| c.keep(kind));
        }
        None => {
            before(&mut c, facts, &said);
            AFTERWARDS.into_iter().for_each(|kind| c.not_reached(kind));
        }
    }
    summary(&mut c, old, new, facts, &said);
    c.finish()
}

/// What is known when the witness is written (C-14).
pub(crate) fn witnessed(old: &[Condition], generation: Option<i64>, now: &Time) -> Vec<Condition> {
    let mut c = Conditions::new(old, generation, now.clone());
    c.admitted(&[]);
    converged(&mut c);
    acquired(&mut c, Phase::Prepared);
    AFTERWARDS.into_iter().for_each(|kind| c.not_reached(kind));
    c.set(ConditionType::Ready, false, Word::Progressing, "");
    c.set(ConditionType::Reconciling, true, Word::Progressing, "publishing");
    c.finish()
}

fn said(facts: &Facts<'_>, room: Room) -> Said {
    let report = facts.report;
    if let Some(text) = repair::running(facts, room.condition - UNRESOLVED.len()) {
        return Said { gate: None, reason: Word::Repairing.into(), text };
    }
    if let Some((code, text)) = told(&report.findings, room.condition - UNRESOLVED.len()) {
        return Said { gate: Some(Gate::of(code)), reason: code.into(), text };
    }
    if let (None, Some((reason, text))) = (&report.held, stuck::reason(report)) {
        return Said { gate: None, reason, text };
    }
    let (reason, text) = match &report.held {
        Some(Held::Suspended) => (
            Word::Suspended,
            "the PublicationCluster is suspended; the operator sends no new statements".to_owned(),
        ),
        Some(Held::Stopping) => (
            Word::Stopping,
            "the operator is stopping, or has halted after a failed safety check; it sends no new statements"
                .to_owned(),
        ),
        Some(Held::Behind(older)) => (Word::Waiting, format!("{older} is ahead in line for this target")),
        None => (Word::Progressing, super::partitions::progress(report)),
    };
    Said { gate: report.held.as_ref().map(|_| Gate::StoredRecord), reason: reason.into(), text }
}

/// It was found ready, and waits for the record.
pub(crate) fn waits_converged(status: &ClusterPublicationStatus) -> bool {
    let waits =
        |c: &Condition| c.type_ == ConditionType::SlotAcquired.as_str() && c.reason == Word::Waiting.as_str();
    status.outcome.is_none()
        && status.conditions.iter().any(waits)
        && is_true(&status.conditions, ConditionType::CandidateConverged)
}

/// Whether an object keeps its place before younger ones of its target. One whose candidate was seen to be not ready does not;
/// one that nobody has looked at yet does, whatever passing trouble kept them from it.
pub(crate) fn in_line(status: &ClusterPublicationStatus) -> bool {
    let unready =
        |c: &Condition| c.type_ == ConditionType::CandidateConverged.as_str() && c.status == "False";
    status.outcome.is_none()
        && !status.is_in(crate::api::Phase::Completed)
        && !status.conditions.iter().any(unready)
        && !super::checks::waits_at_gate(status)
}

/// What keeps every publication of a cluster out alike, as a rule.
pub(crate) const KEPT_OUT: [ErrorCode; 4] = [
    ErrorCode::EndpointUnavailable,
    ErrorCode::AuthorityUnavailable,
    ErrorCode::AccessDenied,
    ErrorCode::CredentialsInvalid,
];

/// Whether it was blocked by that, before anything of it began.
pub(crate) fn is_kept_out(status: &ClusterPublicationStatus) -> bool {
    let code = status.error.as_ref().map(|error| error.code.as_str());
    status.outcome == Some(Outcome::Blocked)
        && !status.holds_record()
        && KEPT_OUT.iter().any(|kept_out| Some(kept_out.as_str()) == code)
}

fn converged(c: &mut Conditions<'_>) {
    c.set(
        ConditionType::CandidateConverged,
        true,
        Word::Converged,
        "the candidate is complete and healthy on every replica",
    );
}

fn acquired(c: &mut Conditions<'_>, phase: Phase) {
    let (reason, text) = if phase.is_final() {
        (Word::Ended, "this publication held the target's Keeper record until it ended")
    } else {
        (Word::Acquired, "this publication holds the target's Keeper record")
    };
    c.set(ConditionType::SlotAcquired, true, reason, text);
}

/// Nothing was dispatched, and the record is not this operation's.
fn before(c: &mut Conditions<'_>, facts: &Facts<'_>, said: &Said) {
    use ConditionType::{Admitted, CandidateConverged, SlotAcquired};
    let (reason, text) = (said.reason, said.text.as_str());
    match said.gate {
        Some(Gate::Admitted) => {
            c.set(Admitted, false, reason, text);
            if facts.report.converged {
                converged(c);
            } else {
                c.not_reached(CandidateConverged);
            }
            c.not_reached(SlotAcquired);
        }
        Some(Gate::Converged) => {
            c.set(Admitted, false, Word::Waiting, "waiting for the candidate; see CandidateConverged");
            c.set(CandidateConverged, false, reason, text);
            c.not_reached(SlotAcquired);
        }
        Some(Gate::StoredRecord) => {
            c.not_reached(Admitted);
            // Another operation came first; that takes nobody's place in the queue.
            if facts.report.converged {
                converged(c);
            } else {
                c.keep_true(CandidateConverged);
            }
            // A control table bound to another cluster is a conflict that does not pass.
            let holder = |f: &Finding| (f.code, f.severity) == (ErrorCode::AuthorityConflict, Severity::Wait);
            let waits = facts.report.findings.first().is_some_and(holder);
            c.set(SlotAcquired, false, if waits { Word::Waiting.into() } else { reason }, text);
        }
        Some(Gate::Deadline) => {
            c.keep_or_not_reached(Admitted);
            c.keep_or_not_reached(CandidateConverged);
            if facts.release_pending {
                c.unknown(SlotAcquired, Word::ReleasePending, "no statement was sent; the operator will release the Keeper record as soon as it can read it");
            } else {
                c.set(
                    SlotAcquired,
                    false,
                    Word::Released,
                    "no statement was sent, and this publication does not hold the Keeper record",
                );
            }
        }
        None => {
            c.keep_or_not_reached(Admitted);
            c.keep_or_not_reached(CandidateConverged);
            c.not_reached(SlotAcquired);
        }
    }
}

/// The record is this operation's, or was until its end.
fn holding(c: &mut Conditions<'_>, record: &Record, facts: &Facts<'_>, room: Room) {
    let report = facts.report;
    if report.passed.contains(&Phase::Prepared) {
        c.admitted(&report.warnings);
    } else {
        c.still_admitted(&report.warnings);
    }
    converged(c);
    acquired(c, record.phase);
    if record.epoch == 0 {
        AFTERWARDS.into_iter().for_each(|kind| c.not_reached(kind));
        return;
    }
    // Whoever dies between the record and the statement leaves no entry.
    let known_before = c.old_message_if_true(ConditionType::Dispatched).unwrap_or(MAY_BE_SENT);
    let text = if evidence::was_sent(record, facts.report) { SENT } else { known_before };
    let partial = super::partitions::dispatched(facts.extension);
    c.set(ConditionType::Dispatched, true, Word::Dispatched, partial.as_deref().unwrap_or(text));
    let (completed, outcomes) = (record.phase == Phase::Completed, outcomes(record, facts, room));
    let published = !report.states.is_empty() && report.states.values().all(ReplicaState::is_published);
    if completed || published {
        let proved =
            "the operator verified the new table on every replica before it completed the publication"
                .to_owned();
        let text = if outcomes.is_empty() { proved } else { outcomes };
        c.set(ConditionType::ReplicasCommitted, true, Word::Committed, &text);
    } else if outcomes.is_empty() {
        c.keep_or_not_reached(ConditionType::ReplicasCommitted);
    } else {
        let reason = report.class.map_or(Word::Unknown.into(), Reason::from);
        c.set(ConditionType::ReplicasCommitted, false, reason, &outcomes);
    }
    cleaned_up(c, record, facts);
}

fn cleaned_up(c: &mut Conditions<'_>, record: &Record, facts: &Facts<'_>) {
    if let Some((reason, text)) = super::partitions::cleaned_up(record) {
        return c.set(ConditionType::CleanedUp, true, reason, &text);
    }
    if has_lost_old_table(facts) {
        return c.set(ConditionType::CleanedUp, true, Word::Completed, NO_ROLLBACK);
    }
    if let Some(name) = record.kept_as() {
        return c.set(
            ConditionType::CleanedUp,
            true,
            Word::Retained,
            &format!("the old table is kept as {name}"),
        );
    }
    if let Some(name) = repair_status(facts.extension).and_then(|repair| repair.new_table) {
        let text = format!("the new table is kept as {name}");
        return c.set(ConditionType::CleanedUp, false, Word::Reverted, &text);
    }
    let by_verdict = record.payload.verdicts.iter().any(|v| v.decision == "Committed");
    let (is, reason, text): (bool, Reason, &str) = match record.phase {
        Phase::Completed if by_verdict => (
            true,
            Word::ByVerdict.into(),
            "a verdict ended the publication; check the renamed old table and drop it yourself",
        ),
        Phase::Completed if record.payload.predecessor.is_none() => (
            true,
            Word::Completed.into(),
            "the target did not exist before, so there is no old table to drop",
        ),
        Phase::Completed => (true, Word::Completed.into(), "the old table is gone from every replica"),
        Phase::Abandoned if record.is_partial() && record.payload.verdicts.is_empty() => {
            (false, Word::Abandoned.into(), "no partition was replaced, and the candidate is kept")
        }
        Phase::Abandoned => {
            (false, Word::Abandoned.into(), "a verdict ended the publication; the operator drops no table")
        }
        _ => {
            let cause = facts.report.class.and_then(Reason::cause);
            (false, cause.unwrap_or(Word::Pending.into()), "")
        }
    };
    c.set(ConditionType::CleanedUp, is, reason, text);
}

/// Whether the publication has completed, and the old table was gone before a statement of the cleanup could rename it (G-6).
fn has_lost_old_table(facts: &Facts<'_>) -> bool {
    let Some(record) = facts.report.stored.as_ref().map(|stored| &stored.record) else { return false };
    let has_failed = |it: &Dispatch| {
        it.receipt.as_ref().is_some_and(|receipt| receipt.codes.values().all(|code| *code != 0))
    };
    record.phase == Phase::Completed
        && record.payload.predecessor.is_some()
        && record.payload.verdicts.is_empty()
        && !record.is_partial()
        && record.payload.dispatches.iter().skip(1).all(has_failed)
        && facts.report.states.values().all(|state| *state == ReplicaState::Cleaned)
}

/// Each replica, by number; the rest is counted.
fn outcomes(record: &Record, facts: &Facts<'_>, room: Room) -> String {
    let states = &facts.report.states;
    if states.is_empty() {
        return String::new();
    }
    let one = |m: &publication_protocol::observation::inventory::Replica| {
        let state = states.get(&m.server_uuid).unwrap_or(&ReplicaState::Unobserved);
        let shard = record.payload.inventory.is_sharded().then_some(m.shard);
        format!("{} {}", replica_label(&cut(&m.host, room.host), m.port, shard, m.number), state.as_str())
    };
    let all: Vec<String> = record.payload.inventory.replicas.iter().map(one).collect();
    let all: Vec<&str> = all.iter().map(String::as_str).collect();
    joined(&all, ", ", room.condition)
}

/// Completed, and another operation has the record by now (F-2).
fn listed(c: &mut Conditions<'_>) {
    const TEXT: &str = "the Keeper record's history lists this publication as completed";
    c.admitted(&[]);
    converged(c);
    c.set(ConditionType::SlotAcquired, true, Word::Ended, TEXT);
    for (kind, reason) in AFTERWARDS.into_iter().zip([Word::Dispatched, Word::Committed, Word::Completed]) {
        c.set(kind, true, reason, TEXT);
    }
}

fn summary(
    c: &mut Conditions<'_>,
    old: &ClusterPublicationStatus,
    new: &ClusterPublicationStatus,
    facts: &Facts<'_>,
    said: &Said,
) {
    let (reason, text) = (said.reason, said.text.as_str());
    let (good, proved): (Reason, String) = match repeated(old, facts) {
        Some(first) => (Word::AlreadyPublished.into(), format!("{first}; the operator did not repeat it")),
        None if has_lost_old_table(facts) => (Word::Published.into(), format!("{PUBLISHED}; {NO_ROLLBACK}")),
        None => (Word::Published.into(), PUBLISHED.to_owned()),
    };
    // Published once; what it is by now is another matter (H-2).
    let but = !facts.report.findings.is_empty();
    match new.outcome {
        Some(Outcome::Succeeded) => {
            let (reason, text) = if but { (reason, text) } else { (good, proved.as_str()) };
            c.set(ConditionType::Succeeded, true, reason, text);
            c.set(ConditionType::Ready, true, if but { reason } else { good }, text);
        }
        Some(Outcome::Failed | Outcome::Blocked) => {
            c.set(ConditionType::Succeeded, false, reason, "see the Ready condition");
            c.set(ConditionType::Ready, false, reason, text);
            c.set(ConditionType::Stalled, true, reason, text);
        }
        None => {
            c.set(ConditionType::Ready, false, reason, text);
            c.set(ConditionType::Reconciling, true, reason, text);
        }
    }
    if facts.deleted && new.outcome == Some(Outcome::Blocked) {
        c.set(ConditionType::DeletionBlocked, true, reason, &format!("{UNRESOLVED}{text}"));
    }
}

/// That another object published this, if one did (H-2). A record that has gone on does not say which one.
fn repeated(old: &ClusterPublicationStatus, facts: &Facts<'_>) -> Option<String> {
    let Some(stored) = &facts.report.stored else {
        const EARLIER: &str = "an earlier object published this candidate, and another operation has used the Keeper record since";
        return (!old.holds_record()).then(|| EARLIER.to_owned());
    };
    let owner = &stored.record.payload.owner;
    let other = facts.uid.as_deref().is_some_and(|uid| uid != owner.uid);
    other.then(|| format!("{}/{} published this candidate", owner.namespace, owner.name))
}

#[cfg(test)]
#[path = "stages_tests.rs"]
mod tests;
