//! Decides what a publication, another set or the upkeep does about a record that a set holds (S-3, S-5).

use super::gates;
use crate::driver::intent::Intent;
use crate::driver::publication::admit::ownership;
use crate::driver::publication::dispatch::record_write::Writing;
use crate::driver::publication::{
    After, End, Pass, PortAnswer, PortCall, Requeue, Retries, Stage, Then, Tick, record_read,
};
use crate::driver::standing::{Change, Clearing, Standing, View, clearing, is_set_back, standing};
use crate::record::StoredRecord;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::target_key;
use crate::types::limits::SET_STANDSTILL_MS;
use crate::types::rule::Rule;

/// An abort, a release, and one more for a race.
const WRITES_PER_PASS_MAX: u32 = 3;

const SET_BACK: &str = "the target's Keeper record is held by a set whose records have lower versions than it has written. If this lasts, the control table was restored and must be replaced, see docs/operations/restores.md";

/// The PublicationSets that this pass waited for or aborted, and its other conflicts over Keeper records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct SetConflicts {
    /// The target whose record a set or another Kubernetes cluster holds, if the pass waits for that.
    pub waited_for: Option<TableName>,
    /// Undecided sets that the pass has aborted (S-3).
    pub reset: u32,
    /// Those of them that held the record of a guest, or of a table with references from or to it (U-3).
    pub reference_resets: u32,
    /// The record of a guest is held by another operation (U-3).
    pub(crate) guest_is_held: bool,
    /// Another process has got ahead of this pass over a set (S-2). A status write now would cost it its own (C-14).
    pub yields: bool,
    writes: u32,
}

/// Finds out whether this record, which a set holds, can be freed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum OtherSet {
    ReadingFirst(StoredRecord),
    AskingOwner(StoredRecord),
}

impl OtherSet {
    /// C-11 does not apply: only the set's first record tells whether this one may be freed.
    pub(crate) fn begin(
        pass: &mut Pass,
        stored: StoredRecord,
        missing: Option<&Finding>,
        tick: &Tick,
    ) -> Then {
        if missing.is_some() || pass.conflicts.writes >= WRITES_PER_PASS_MAX {
            return wait(pass, &stored);
        }
        let Some(first) = stored.record.extension.set.as_ref().and_then(|set| set.first.as_ref()) else {
            let first = stored.clone();
            return judge_set(pass, stored, Some(&first), tick);
        };
        let TableName { database, table } = &first.target;
        let key = target_key(pass.intent.root, &pass.intent.names.cluster, database, table);
        Stage::OtherSet(Self::ReadingFirst(stored)).asks(PortCall::ReadRecord(key.to_string()))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (self, reply) {
            (Self::ReadingFirst(stored), PortAnswer::Record(read)) => {
                let reader = Intent { witnessed: None, ..pass.intent.clone() };
                match record_read::read_record(&reader, &read, 0) {
                    Ok(found) => judge_set(pass, stored, found.stored.as_ref(), tick),
                    Err(_) => wait(pass, &stored),
                }
            }
            (Self::AskingOwner(stored), PortAnswer::OwnerGone(Some(false))) => wait(pass, &stored),
            (Self::AskingOwner(_), PortAnswer::OwnerGone(_)) => gates::leave_to_set(pass),
            _ => Then::halt(),
        }
    }

    /// Whoever has won the write, the next read shows whether the record is free.
    pub(crate) fn cleared(pass: &mut Pass, has_aborted: bool) -> Then {
        pass.conflicts.reset += u32::from(has_aborted);
        if pass.set.is_guest() || !pass.extension.references.is_default() {
            pass.conflicts.reference_resets += u32::from(has_aborted);
        }
        Then::ReadRecord(Stage::Opening)
    }
}

fn judge_set(pass: &mut Pass, stored: StoredRecord, first: Option<&StoredRecord>, tick: &Tick) -> Then {
    let first_view = first.map(View::of);
    let view = View::of(&stored);
    let stood_still = first.is_some_and(|first| has_stood_still(&mut pass.retries, first, tick));
    let is_committed = matches!(standing(&view, first_view.as_ref()), Standing::Committed(_));
    match (clearing(&view, first_view.as_ref(), stood_still), first) {
        (Some(Clearing::Release), _) => clear(pass, &stored, false, tick),
        (Some(Clearing::Abort), Some(first)) => clear(pass, first, true, tick),
        _ if is_committed && pass.upkeep.is_some() => carry_set(pass, stored, tick),
        _ if pass.upkeep.is_none() && is_set_back(&view, first_view.as_ref()) => {
            pass.conflicts.waited_for = Some(stored.record.target());
            ownership::wait_for(pass, Rule::S5.waits(ErrorCode::AuthorityConflict, SET_BACK))
        }
        _ => wait(pass, &stored),
    }
}

/// By this process's monotonic clock, from its first read of the attempt (S-3).
fn has_stood_still(retries: &mut Retries, first: &StoredRecord, tick: &Tick) -> bool {
    let (attempt, now) = (first.record.fence, tick.now.boot_ms);
    retries.watched.take_if(|(watched, _)| *watched != attempt);
    let (_, since) = *retries.watched.get_or_insert((attempt, now));
    now.saturating_sub(since) >= SET_STANDSTILL_MS
}

fn clear(pass: &mut Pass, stored: &StoredRecord, aborts: bool, tick: &Tick) -> Then {
    pass.conflicts.writes += 1;
    pass.move_writes += 1;
    let released = Change::Release.apply(stored, tick.now);
    Writing::begin(pass, Some(stored), released, None, After::Cleared { aborts }, tick)
}

/// The upkeep leaves a committed set to its object for as long as that exists, or makes progress (S-4).
fn carry_set(pass: &mut Pass, stored: StoredRecord, tick: &Tick) -> Then {
    let payload = &stored.record.payload;
    if tick.now.wall_ms < payload.updated_ms.saturating_add(SET_STANDSTILL_MS) {
        return wait(pass, &stored);
    }
    // An object may end before it has freed its guests, because it learns of them only from its own records.
    if stored.record.is_guest() || payload.owner.kube_uid != pass.intent.owner.kube_uid {
        return gates::leave_to_set(pass);
    }
    let ask = PortCall::OwnerGone(payload.owner.clone());
    Stage::OtherSet(OtherSet::AskingOwner(stored)).asks(ask)
}

fn wait(pass: &mut Pass, stored: &StoredRecord) -> Then {
    if pass.upkeep.is_some() {
        return Then::end(End::Succeeded, vec![], Requeue::AfterMs(SET_STANDSTILL_MS));
    }
    pass.conflicts.waited_for = Some(stored.record.target());
    ownership::wait_for_holder(pass, stored)
}
