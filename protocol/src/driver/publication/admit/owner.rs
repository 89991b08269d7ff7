//! C-11, Q-1: whether the object that holds the Keeper record is gone.

use super::{ownership, placement, upkeep};
use crate::driver::publication::{Pass, PortCall, Stage, Then, Tick};
use crate::placement::Goal;
use crate::record::{Orderer, Record, StoredRecord};
use crate::types::identity::FenceToken;
use crate::types::limits::SET_STANDSTILL_MS;

/// The record of another Kubernetes cluster, as this process has watched it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Watched {
    fence: FenceToken,
    version: u64,
    /// When this process first read that version (monotonic).
    since_ms: u64,
    /// Once it is, later versions do not restart the wait: this process writes them.
    is_left: bool,
}

/// Asks Kubernetes for the owner of this record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct AskingOwner {
    stored: StoredRecord,
}

impl AskingOwner {
    /// Nobody can look up an object of another Kubernetes cluster, so it counts as gone when its record has stood still. If it
    /// does exist, the two operators meet at the record's version, like two of one cluster.
    pub(super) fn begin(pass: &mut Pass, stored: StoredRecord, tick: &Tick) -> Then {
        if pass.is_foreign(&stored) {
            let is_gone =
                needs_no_object(&stored.record) || is_left(&mut pass.retries.foreign, &stored, tick);
            return Self { stored }.resume(pass, Some(is_gone), tick);
        }
        let ask = PortCall::OwnerGone(stored.record.payload.owner.clone());
        Stage::AskingOwner(Self { stored }).asks(ask)
    }

    /// Only an owner that is known to be gone frees a record (C-11). Its transition is finished first.
    pub(crate) fn resume(self, pass: &mut Pass, gone: Option<bool>, tick: &Tick) -> Then {
        if pass.upkeep.is_some() {
            let gone = gone.unwrap_or(needs_no_object(&self.stored.record));
            return upkeep::next(pass, &self.stored, None, Some(gone), tick);
        }
        match placement::candidate_in_transition(&self.stored) {
            Some(candidate) if gone == Some(true) => placement::begin(pass, Goal::Candidate(candidate)),
            _ if gone == Some(true) => ownership::may_take(pass, Some(self.stored), None, tick),
            _ => ownership::wait_for_holder(pass, &self.stored),
        }
    }
}

/// a repair that a person has ordered goes on although its object may still exist; two passes may work on it. An
/// automatic one does not, because only the object knows whether its approval and its access still hold.
fn needs_no_object(record: &Record) -> bool {
    record.extension.repair.as_ref().is_some_and(|repair| repair.ordered_by != Orderer::Operator)
}

fn is_left(watched: &mut Option<Watched>, stored: &StoredRecord, tick: &Tick) -> bool {
    let (fence, version, now_ms) = (stored.record.fence, stored.version, tick.now.boot_ms);
    watched.take_if(|it| it.fence != fence || (it.version != version && !it.is_left));
    let it = watched.get_or_insert(Watched { fence, version, since_ms: now_ms, is_left: false });
    it.is_left = now_ms.saturating_sub(it.since_ms) >= SET_STANDSTILL_MS;
    it.is_left
}
