//! C-11, Q-1: whether the object that holds the Keeper record is gone.

use crate::driver::publication::{Call, Driver, Next, State, Tick};
use crate::record::FullSlot;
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

impl Driver {
    pub(crate) fn is_foreign(&self, slot: &FullSlot) -> bool {
        slot.record.payload.owner.kube_uid != self.intent.owner.kube_uid
    }

    /// Nobody can look up an object of another Kubernetes cluster, so it counts as gone when its record has stood still. If it
    /// does exist, the two operators meet at the record's version, like two of one cluster.
    pub(crate) fn ask_for_owner(&mut self, slot: FullSlot, tick: &Tick) -> Next {
        if self.is_foreign(&slot) {
            let is_gone = self.needs_no_object() || self.is_left(&slot, tick);
            return self.owner_answered(slot, Some(is_gone), tick);
        }
        let ask = Call::OwnerGone(slot.record.payload.owner.clone());
        self.state = State::AskingOwner(slot);
        ask.into()
    }

    fn is_left(&mut self, slot: &FullSlot, tick: &Tick) -> bool {
        let (fence, version, now_ms) = (slot.record.fence, slot.version, tick.now.boot_ms);
        let watched = &mut self.retries.foreign;
        watched.take_if(|it| it.fence != fence || (it.version != version && !it.is_left));
        let it = watched.get_or_insert(Watched { fence, version, since_ms: now_ms, is_left: false });
        it.is_left = now_ms.saturating_sub(it.since_ms) >= SET_STANDSTILL_MS;
        it.is_left
    }
}
