//! One object over many passes: what is remembered between them, and the passes that ask no server.

use super::drop_retry::Changes;
use super::receipt::history;
use crate::authority::Now;
use crate::driver::intent::Intent;
use crate::driver::publication::in_set::rival::Attempts;
use crate::driver::publication::{
    Conclusion, End, Held, Memory, ObjectState, Report, Requeue, Retries, troubled,
};
use crate::receipt::{Look, merged};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::Random;
use crate::types::limits::STALLED_REOBSERVE_MS;
use std::collections::BTreeMap;

/// How soon an object in the queue checks its place. The object before it may leave the queue without waking it.
const QUEUE_CHECK_MS: u64 = 10_000;

/// What a process remembers of one object between passes. Losing it is safe: the record and the status then decide.
#[derive(Debug, Clone, Default)]
pub struct Tracker {
    pub(in crate::driver) memory: Memory,
    pub(in crate::driver) retries: Retries,
    changes: Changes,
    /// For the receipt: the operation, and what was written and seen of it.
    history: Option<(Digest, Vec<Look>)>,
    /// When a pass last read the record and found that an older object goes first (monotonic).
    behind_ms: Option<u64>,
    /// The publication has been found to run as a set, with guests (U-3).
    pub(in crate::driver) set: Option<SetTracker>,
}

/// What a process remembers of one set between passes. Losing it is safe.
#[derive(Debug, Clone, Default)]
pub struct SetTracker {
    pub(in crate::driver) tables: BTreeMap<TableName, Tracker>,
    pub(in crate::driver) memory: Memory,
    pub(in crate::driver) attempts: Attempts,
}

impl Tracker {
    /// A verdict that concerns the object took effect (G-4).
    pub fn note_verdict(&mut self) {
        self.changes.verdict = true;
    }

    /// See [`Retries::status_is_unwritable`].
    pub fn status_is_unwritable(&self) -> bool {
        self.retries.status_is_unwritable()
    }

    /// Concludes a pass that did not get as far as ClickHouse, for example because the Secret is missing.
    pub fn not_connected(
        &mut self,
        object: &ObjectState,
        why: Finding,
        now: Now,
        random: &Random,
    ) -> Conclusion {
        // A temporary problem does not cost the object its place in the queue for the target.
        let converged = object.converged && why.severity == Severity::Wait;
        let findings = vec![why];
        let (end, requeue) = troubled(&mut self.memory, &findings, now, random);
        self.conclude(object, Report { requeue, converged, ..Report::of_nothing(end, findings) })
    }

    /// An object that was found ready, and still waits behind an older one, asks no server (C-8).
    ///
    /// This process must have seen that in the record, because the status may be older than a record that the object took. It
    /// reads the record again from time to time: a write that got no response may have taken the record since.
    pub fn still_queued(&self, object: &ObjectState, intent: &Intent, now: Now) -> Option<Conclusion> {
        let older = intent.behind.clone()?;
        let seen = self.behind_ms.is_some_and(|at| now.boot_ms.saturating_sub(at) < STALLED_REOBSERVE_MS);
        let interrupted = intent.deleted || intent.deadline_passed || intent.suspended;
        let requested = object.retry.new_request(object).is_some();
        (seen && object.waits_for_record && !interrupted && !requested).then(|| {
            let report = Report {
                held: Some(Held::Behind(older)),
                converged: true,
                requeue: Requeue::AfterMs(QUEUE_CHECK_MS),
                ..Report::of_nothing(End::Waiting, vec![])
            };
            self.conclude(object, report)
        })
    }

    /// Tells the coming pass whether it may retry a failed DROP (G-4).
    pub(in crate::driver) fn before_pass(&mut self, object: &ObjectState, intent: &mut Intent, inputs: &str) {
        // A change that comes with a new request is part of it. Only the request is tied to the failed statement.
        let requested = object.retry.new_request(object).is_some();
        intent.changed = !requested && self.changes.allow_retry(&object.retry, inputs);
        self.retries.requested_epoch = object.retry.accepted.as_ref().map(|accepted| accepted.epoch);
    }

    pub(in crate::driver) fn after_pass(
        &mut self,
        object: &ObjectState,
        operation: Digest,
        inputs: String,
        mut report: Report,
        now: Now,
    ) -> Conclusion {
        // Under another root the object has another operation, with a history of its own.
        let before = self.history.take().filter(|(of, _)| *of == operation).map(|(_, looks)| looks);
        report.history = merged(&before.unwrap_or_default(), &history(&report, now.wall_ms));
        self.history = Some((operation, report.history.clone()));
        self.memory = report.memory.clone();
        self.behind_ms = matches!(report.held, Some(Held::Behind(_))).then_some(now.boot_ms);
        self.changes.after_pass(&report, inputs);
        self.conclude(object, report)
    }

    fn conclude(&self, object: &ObjectState, report: Report) -> Conclusion {
        let mut conclusion = Conclusion::of(object, report);
        conclusion.retry.inputs_digest = self.changes.digest_to_show(&object.retry, &conclusion.report);
        if conclusion.retry.after_pass(object, &conclusion.report) && !conclusion.is_final() {
            conclusion.report.requeue = Requeue::Now;
        }
        conclusion
    }
}
