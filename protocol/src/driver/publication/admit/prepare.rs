//! From admission to the last check: takes the record, shows its version in the status (C-14), or releases it (C-10).

use super::{absence, moving};
use crate::admission::Admitted;
use crate::authority::Write;
use crate::authority::control_table::behind_the_fence;
use crate::driver::examination::expired;
use crate::driver::intent::release;
use crate::driver::publication::dispatch::last_check::LastCheck;
use crate::driver::publication::dispatch::queue_check::{QueueCheck, unused_token};
use crate::driver::publication::dispatch::record_write::Writing;
use crate::driver::publication::in_set::gates;
use crate::driver::publication::{After, End, Pass, PortCall, Requeue, Stage, Then, Tick};
use crate::record::StoredRecord;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

pub(crate) fn take(pass: &mut Pass, stored: Option<&StoredRecord>, admitted: Admitted, tick: &Tick) -> Then {
    if let Some(then) = gates::before_taking(pass, stored, &admitted) {
        return then;
    }
    let record = if let Some((stored, excused)) = stored.zip(pass.admission.excused.as_ref()) {
        excused.record(pass, stored, admitted, tick)
    } else if let Some(then) = moving::to_candidate_name(pass, stored) {
        return then;
    } else {
        pass.intent.prepare(stored, admitted, tick.now, &tick.random).and_then(|mut record| {
            let rebuilt = pass.intent.terms.rebuild.as_ref().and_then(|gate| gate.sealed().ok());
            record.extension.rebuild = rebuilt.map(Box::new);
            pass.set.enlist(record)
        })
    };
    let record = record.and_then(|record| behind_the_fence(&pass.control_tables).map(|()| record));
    record.map_or_else(Then::from, |record| write(pass, stored, record.into(), tick))
}

pub(super) fn write(pass: &Pass, over: Option<&StoredRecord>, prepared: Write, tick: &Tick) -> Then {
    match over {
        Some(stored) => Then::write(stored, prepared, After::Prepared),
        None => Writing::begin(pass, None, prepared, None, After::Prepared, tick),
    }
}

/// PREPARED is ours, just written or found.
pub(crate) fn prepared(pass: &mut Pass, stored: StoredRecord, tick: &Tick) -> Then {
    pass.report.converged = true;
    if let Some(then) = pass.set.before_checking(&stored) {
        return then;
    }
    if pass.intent.deleted {
        return Then::Release(stored, None);
    }
    if let Some(over) = expired(&pass.intent).or_else(|| pass.intent.denied.clone()) {
        return Then::Release(stored, Some(over));
    }
    if absence::has_changed(&pass.admission, &stored.record) {
        return Then::Release(stored, None);
    }
    if stored.record.extension.restores_in_place() {
        moving::look_under(pass, &stored.record.payload.names.candidate);
    }
    if pass.intent.suspended || tick.stopping {
        return Then::HoldBack;
    }
    if !pass.set.shows_version() {
        return QueueCheck::begin(pass, stored, None);
    }
    if pass.intent.witnessed == Some((pass.intent.root, stored.version)) {
        return QueueCheck::begin(pass, stored, None);
    }
    // The log of a `Replicated` database needs more than to be readable (D-1).
    let has_queue = stored.record.extension.database.is_none();
    let scan = has_queue.then(|| (pass.intent.names.cluster.clone(), unused_token(pass)));
    let show = PortCall::Witness { root: pass.intent.root, version: stored.version, scan };
    Stage::Witnessing(Witnessing { stored }).asks(show)
}

/// Writes the record's version into the status. No statement is sent until Kubernetes has acknowledged that (C-14).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Witnessing {
    stored: StoredRecord,
}

impl Witnessing {
    pub(crate) fn resume(self, pass: &mut Pass, is_shown: bool, has_read_queue: bool, tick: &Tick) -> Then {
        let Self { stored } = self;
        if is_shown {
            pass.intent.witnessed = Some((pass.intent.root, stored.version));
            pass.retries.witness_failures = 0;
            if has_read_queue {
                return LastCheck::judge(pass, stored, Box::default(), tick);
            }
            return QueueCheck::begin(pass, stored, None);
        }
        let message = "the operator could not write the object's status, and sends no statement until it can";
        let finding = Rule::C14.waits(ErrorCode::CasConflict, message);
        pass.retries.witness_failures = pass.retries.witness_failures.saturating_add(1);
        if pass.retries.status_is_unwritable() {
            return Then::Release(stored, Some(finding));
        }
        finding.into()
    }
}

pub(crate) fn give_back(stored: &StoredRecord, why: Option<Finding>, tick: &Tick) -> Then {
    release(stored, tick.now)
        .map_or_else(Then::halt, |record| Then::write(stored, record, After::Released(why)))
}

pub(crate) fn released(pass: &mut Pass, why: Option<Finding>, tick: &Tick) -> Then {
    match why {
        _ if pass.intent.deleted => Then::done(End::Gone),
        Some(finding) if finding.code == ErrorCode::AdmissionDeadline => Then::fail(vec![finding]),
        // T-5: each attempt writes the record, which resets the usual backoff.
        Some(finding) if finding.code == ErrorCode::AccessDenied && pass.retries.refusals > 0 => {
            Then::end(End::Stalled, vec![finding], Requeue::AfterMs(pass.retries.refusal_pause_ms()))
        }
        Some(finding) => finding.into(),
        // Not sent: a send path that stays broken must not spin through admissions (F-3).
        None => pass.back_off(End::Waiting, vec![], tick),
    }
}
