//! C-9: how large a record may be, and how large it can become. Admission refuses a record that could outgrow its limit.

use super::{
    Dispatch, Ending, ErrorNote, Fence, LOST_WRITER_BYTES_MAX, LateWrites, Payload, Recent, Record,
    VerdictNote, v2,
};
use crate::observation::queue::{Binding, Receipt};
use crate::sql::quoting::literal;
use crate::types::canonical::Digest;
use crate::types::identity::{Action, CorrelationToken, Random};
use crate::types::limits::{
    CLEANUP_EPOCHS_MAX, ENTRY_BYTES_MAX, ESCAPED_NAME_BYTES_MAX, FENCED_NAMES_MAX, RECENT_OPERATIONS_MAX,
    RECENT_RECEIPTS_MAX, VERDICTS_MAX,
};

pub(super) fn statement_bytes(payload: &str) -> usize {
    literal(payload).len()
}

/// As JSON a name is never longer than its escaped form, which a retired name may fill.
pub(super) fn widest_name() -> String {
    "c".repeat(ESCAPED_NAME_BYTES_MAX)
}

/// The payload with every list at its limit and every entry at its widest.
fn with_full_lists(payload: &Payload, operation: Digest) -> Payload {
    let mut full = payload.clone();
    let codes = payload.inventory.replicas.iter().map(|m| (m.server_uuid.clone(), u32::MAX)).collect();
    let receipt = Receipt::of(codes);
    let widest = widest_name();
    let token = CorrelationToken::draw(operation, Action::Bootstrap, u64::MAX, &Random([0; 32]));
    let dispatch = |at: u64| {
        let mut receipt = Some(receipt.clone());
        if at > 1 && at < CLEANUP_EPOCHS_MAX {
            receipt.iter_mut().for_each(Receipt::fold);
        }
        Dispatch {
            epoch: u64::MAX,
            action: Action::Publish,
            token: token.clone(),
            from: widest.clone(),
            to: Some(widest.clone()),
            at_ms: u64::MAX,
            timeout_ms: Some(u64::MAX),
            entry: Some(Binding { entry: "0".repeat(ENTRY_BYTES_MAX), query_digest: operation }),
            receipt,
            cleared: true,
            hosts: None,
        }
    };
    full.dispatches = (1..=CLEANUP_EPOCHS_MAX + 1).map(dispatch).collect();
    let fence = Fence { name: widest.clone(), operation, epoch: u64::MAX, token, timeout_ms: Some(u64::MAX) };
    full.fenced = vec![fence; FENCED_NAMES_MAX];
    let widest_recent = Recent {
        operation,
        candidate: widest.clone(),
        ending: Ending::Completed,
        desired: operation,
        kube_uid: payload.owner.kube_uid.clone(),
        created_ms: u64::MAX,
        final_version: u64::MAX,
        receipt: None,
        late_writes: Some(LateWrites::Erased),
    };
    full.recent = vec![widest_recent; RECENT_OPERATIONS_MAX];
    let with_receipt = full.recent.iter_mut().rev().take(RECENT_RECEIPTS_MAX);
    with_receipt.for_each(|recent| recent.receipt = Some(operation));
    let uid = "0".repeat(36);
    let verdict = VerdictNote {
        uid: uid.clone(),
        decision: "Rebaselined".into(),
        evidence: operation,
        at_ms: u64::MAX,
    };
    full.verdicts = vec![verdict; VERDICTS_MAX];
    full.earlier_verdicts = vec![uid; VERDICTS_MAX];
    full.error = Some(ErrorNote { code: widest });
    full.receipt = Some(operation);
    full
}

impl Record {
    pub(super) fn with_full_lists(&self) -> Self {
        let mut full = Self { payload: with_full_lists(&self.payload, self.operation), ..self.clone() };
        full.extension.lost_writer =
            self.extension.watch.as_ref().map(|_| "\"".repeat(LOST_WRITER_BYTES_MAX));
        full
    }

    /// C-9: the payload's size when every list is full, for admission. It may come close to `max_query_size`, so it
    /// is measured as the SQL statement quotes it.
    pub fn worst_case_bytes(&self) -> usize {
        let stored = v2::Stored::of(self.with_full_lists()).with_most_retained(&widest_name());
        let room = self.extension.partial.as_ref().map_or(0, |partial| partial.room(&self.payload));
        // A struct of strings, numbers and lists always serialises.
        statement_bytes(&serde_json::to_string(&stored).unwrap_or_default()) + room
    }
}
