//! A pass that serves no publication. It expires retained tables, and takes up a repair whose object is gone.

use crate::driver::due::{Task, has_fences};
use crate::driver::examination::held_by;
use crate::driver::moves::PlannedMove;
use crate::driver::publication::admit::moving::Moving;
use crate::driver::publication::admit::owner::AskingOwner;
use crate::driver::publication::in_set::other_set::OtherSet;
use crate::driver::publication::observe::torn_reads::Confirming;
use crate::driver::publication::{End, Pass, Requeue, Then, Tick};
use crate::record::{Record, StoredRecord};
use crate::types::finding::Finding;
use crate::types::limits::{SET_STANDSTILL_MS, STALLED_REOBSERVE_MS};
use crate::types::phase::Phase;

/// How often the upkeep asks whether the object is still there.
const OWNER_AGAIN_MS: u64 = 15_000;

/// What such a pass has to leave undone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Chores {
    /// The tasks that it could not begin, and why not the first of them.
    refused: Vec<Task>,
    refusal: Option<Finding>,
    /// The final record that it read last, if that has fenced names to clear.
    pub(crate) fenced: Option<Box<Record>>,
}

pub(super) fn begin(
    pass: &mut Pass,
    stored: Option<StoredRecord>,
    missing: Option<&Finding>,
    tick: &Tick,
) -> Then {
    match stored {
        Some(stored) if stored.record.is_held_by_set() => OtherSet::begin(pass, stored, missing, tick),
        Some(stored) => next(pass, &stored, missing, None, tick),
        None => {
            pass.chores.fenced = None;
            pass.chores.idle(Requeue::Never)
        }
    }
}

/// `owner_gone` is none until the record's owner has been asked for.
pub(super) fn next(
    pass: &mut Pass,
    stored: &StoredRecord,
    missing: Option<&Finding>,
    owner_gone: Option<bool>,
    tick: &Tick,
) -> Then {
    let Some(upkeep) = &pass.upkeep else { return Then::halt() };
    let record = &stored.record;
    pass.chores.fenced = has_fences(record).then(|| Box::new(record.clone()));
    if upkeep.carries_on(record) {
        let is_idle = upkeep.next_task(record, &[]).is_none_or(|(at_ms, _)| at_ms > tick.now.wall_ms);
        match owner_gone {
            None => return AskingOwner::begin(pass, stored.clone(), tick),
            Some(true) => {
                pass.intent.operation = record.operation;
                pass.intent.names.clone_from(&record.payload.names);
                pass.intent.terms.automatic_repair = upkeep.automatic_repair;
                return Then::Observe(stored.clone());
            }
            Some(false) if is_idle => {
                return Then::end(End::Succeeded, vec![], Requeue::AfterMs(OWNER_AGAIN_MS));
            }
            Some(false) => {}
        }
    }
    let Some((due_ms, task)) = upkeep.next_task(record, &pass.chores.refused) else {
        return pass.chores.idle(Requeue::Never);
    };
    if due_ms > tick.now.wall_ms {
        return pass.chores.idle(Requeue::AfterMs(due_ms - tick.now.wall_ms));
    }
    let may_be_orphaned = stored.record.phase == Phase::Prepared;
    match (task, missing) {
        (Task::Resume, _) => Then::Observe(stored.clone()),
        (_, Some(finding)) => finding.clone().into(),
        _ if may_be_orphaned && owner_gone.is_none() => AskingOwner::begin(pass, stored.clone(), tick),
        _ if !stored.record.phase.is_final() && owner_gone != Some(true) => {
            let again_ms = if pass.is_foreign(stored) { SET_STANDSTILL_MS } else { STALLED_REOBSERVE_MS };
            Then::end(End::Waiting, vec![held_by(stored)], Requeue::AfterMs(again_ms))
        }
        _ if pass.is_forbidden() || tick.stopping => Then::HoldBack,
        (Task::Move(generation, to), None) => Moving::begin(pass, stored, *generation, to),
    }
}

impl Chores {
    /// The reason may concern one retained table only, so the others get their turn before it is reported.
    pub(super) fn skip(&mut self, planned: &PlannedMove, why: Finding) {
        self.refused.push(Task::Move(Box::new(planned.generation.clone()), planned.to.clone()));
        self.refusal.get_or_insert(why);
    }

    fn idle(&mut self, requeue: Requeue) -> Then {
        match self.refusal.take() {
            Some(refusal) => Confirming::before_ending(vec![refusal]),
            None => Then::end(End::Succeeded, vec![], requeue),
        }
    }
}
