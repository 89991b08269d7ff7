//! The first decision of a pass: whose the Keeper record is (C-8, C-11), and whether this publication may be admitted.

use super::{Admitting, absence, moving, placement, prepare, upkeep};
use crate::authority::read::AuthorityRead;
use crate::driver::examination::{drifted, expired, held_against};
use crate::driver::intent::abandoned;
use crate::driver::publication::admit::first_look::FirstLook;
use crate::driver::publication::admit::owner::AskingOwner;
use crate::driver::publication::in_set::gates;
use crate::driver::publication::in_set::other_set::OtherSet;
use crate::driver::publication::repair::why_abandoned;
use crate::driver::publication::{End, Pass, PortCall, Requeue, Stage, Then, Tick};
use crate::driver::recreated::{Listed, earlier_operation};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Ending, StoredRecord};
use crate::strategy::exchange::replica::observe;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::FenceToken;
use crate::types::phase::Phase;

pub(crate) fn open(pass: &mut Pass, read: &AuthorityRead, tick: &Tick) -> Then {
    let found = match pass.judge(read, tick) {
        Ok(found) => found,
        Err(finding) => return unread(pass, finding),
    };
    let (stored, missing) = (found.stored, found.missing);
    pass.seen_record.clone_from(&stored);
    // The coordinator decides this for all tables of a set together.
    if let Some(stored) = stored.as_ref().filter(|_| !pass.set.is_member()) {
        pass.intent.operation = earlier_operation(&pass.intent, stored).unwrap_or(pass.intent.operation);
    }
    if pass.upkeep.is_some() {
        return upkeep::begin(pass, stored, missing.as_ref(), tick);
    }
    if let Some(then) = moving::unfinished(pass, stored.as_ref(), missing.as_ref(), tick) {
        return then;
    }
    if let Some(then) = gates::after_first_read(pass, stored.as_ref(), missing.as_ref(), tick) {
        return then;
    }
    let missing = absence::unexcused(pass, stored.as_ref(), read, missing);
    match stored {
        Some(stored) if stored.record.operation == pass.intent.operation => {
            own_record(pass, stored, missing, tick)
        }
        Some(stored) => foreign_record(pass, stored, missing, tick),
        None => may_take(pass, None, missing, tick),
    }
}

/// The record could not be read. Where the servers answer all the same, somebody can still exchange the tables.
fn unread(pass: &Pass, finding: Finding) -> Then {
    let reached = matches!(finding.code, ErrorCode::AuthorityUnavailable | ErrorCode::AuthorityMalformed);
    if reached && pass.intent.witnessed.is_none() && !pass.intent.deleted {
        return FirstLook::before_ending(pass, vec![finding]);
    }
    finding.into()
}

fn own_record(pass: &mut Pass, stored: StoredRecord, missing: Option<Finding>, tick: &Tick) -> Then {
    pass.report.converged = true;
    match stored.record.phase {
        Phase::Completed if pass.intent.witnessed.is_some() => Then::done(End::Succeeded),
        // Asked again by another object with the same invocation: report, and look whether it still holds (H-2).
        Phase::Completed => {
            let ask = pass.ask(stored.record.all_names());
            Stage::LookingBack(LookingBack { stored }).asks(PortCall::replicas(ask))
        }
        Phase::Abandoned => Then::fail(vec![why_abandoned(&stored.record)]),
        Phase::Released => {
            pass.report.converged = false;
            may_take(pass, Some(stored), missing, tick)
        }
        Phase::Prepared => match missing {
            // A replica that cannot be read is no reason to release, but deletion and a deadline are (C-10).
            Some(finding) if !pass.gives_up() && pass.intent.denied.is_none() => finding.into(),
            _ => Then::Prepared(stored),
        },
        _ => Then::Observe(stored),
    }
}

fn foreign_record(pass: &mut Pass, stored: StoredRecord, missing: Option<Finding>, tick: &Tick) -> Then {
    let listed = stored.record.payload.recent.iter().rev().find(|r| r.operation == pass.intent.operation);
    match listed.map(|r| r.ending) {
        // An operation listed as completed reports success, wherever the record is now (F-2).
        Some(Ending::Completed) => {
            pass.admission.listed = Listed::of(&stored, pass.intent.operation).map(Box::new);
            return Then::done(End::Succeeded);
        }
        Some(Ending::Abandoned) => return Then::fail(vec![abandoned()]),
        Some(Ending::Released) | None => {}
    }
    if let Some(then) = placement::continue_transition(pass, &stored, tick) {
        return then;
    }
    if pass.intent.deleted {
        return Then::done(End::Gone);
    }
    if stored.record.phase.is_final() {
        return may_take(pass, Some(stored), missing, tick);
    }
    if stored.record.extension.set.is_some() {
        return OtherSet::begin(pass, stored, missing.as_ref(), tick);
    }

    // Nothing is taken over while a replica's view of the record is missing (B-5).
    if let (Phase::Prepared, Some(finding), None) = (stored.record.phase, &missing, expired(&pass.intent)) {
        return FirstLook::before_ending(pass, vec![finding.clone()]);
    }
    if stored.record.phase == Phase::Prepared {
        return AskingOwner::begin(pass, stored, tick);
    }
    if pass.is_foreign(&stored) {
        // Only the upkeep can finish it, and it may not know of this record yet.
        pass.conflicts.waited_for = Some(stored.record.target());
    }
    wait_for_holder(pass, &stored)
}

pub(crate) fn wait_for_holder(pass: &Pass, stored: &StoredRecord) -> Then {
    wait_for(pass, held_against(stored, &pass.intent.owner))
}

pub(crate) fn wait_for(pass: &Pass, why: Finding) -> Then {
    if let Some(expired) = expired(&pass.intent) {
        return Then::fail(vec![expired]);
    }
    FirstLook::before_ending(pass, vec![why])
}

/// The record is free.
pub(super) fn may_take(
    pass: &mut Pass,
    stored: Option<StoredRecord>,
    missing: Option<Finding>,
    tick: &Tick,
) -> Then {
    if pass.intent.deleted {
        return Then::done(End::Gone);
    }
    if let Some(expired) = expired(&pass.intent) {
        return fail_expired(pass, stored.as_ref(), expired, tick);
    }
    if let Some(denied) = pass.intent.denied.clone() {
        return denied.into();
    }
    if let Some(finding) = missing {
        return FirstLook::before_ending(pass, vec![finding]);
    }
    Admitting { stored, facts: Box::default() }.judge(pass, tick)
}

/// A PREPARED write that got no response could still land and take the record for a failed object (C-10). So the record is
/// first taken and released: the late write then no longer matches its version.
fn fail_expired(pass: &mut Pass, stored: Option<&StoredRecord>, expired: Finding, tick: &Tick) -> Then {
    let version = stored.map(|stored| stored.version);
    match pass.retries.unanswered_prepare.take() {
        Some((over, mut write)) if over == version && write.record.operation == pass.intent.operation => {
            write.record.fence = FenceToken::draw(&tick.random);
            prepare::write(pass, stored, *write, tick)
        }
        _ => Then::fail(vec![expired]),
    }
}

/// Reports a completed publication again, with a warning if the target has changed since (H-2).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LookingBack {
    stored: StoredRecord,
}

impl LookingBack {
    pub(crate) fn resume(self, pass: &mut Pass, answer: &ReplicasAnswer) -> Then {
        pass.report.states = observe(&self.stored.record, answer).0;
        Then::end(End::Succeeded, drifted(&self.stored, answer).into_iter().collect(), Requeue::Never)
    }
}
