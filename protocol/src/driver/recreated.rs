//! H-2: what the Keeper record tells an object that was created again, also in a rebuilt Kubernetes cluster.

use super::intent::Intent;
use crate::observation::generation::GenerationIdentity;
use crate::record::{Ending, Recent, Record, StoredRecord};
use crate::types::canonical::Digest;
use crate::types::identity::{Invocation, operation_id};

/// The id under which this very request has ended in another Kubernetes cluster.
///
/// Only an `invocationId` proves that. The same names and row count may stand for new data, whose table need not exist yet.
pub(super) fn earlier_operation(intent: &Intent, stored: &StoredRecord) -> Option<Digest> {
    // An object that has taken the record stays with the id under which it did.
    let invocation =
        Invocation::Given(intent.terms.invocation.clone().filter(|_| intent.witnessed.is_none())?);
    let Intent { owner, plan, root, names, .. } = intent;
    let is_same = |recent: &Recent| {
        recent.operation == operation_id(&recent.kube_uid, &owner.namespace, &invocation, *plan, *root, names)
    };
    let history = stored.record.recent_with_self(stored.version);
    let mut ended = history.iter().rev().filter(|recent| recent.ending != Ending::Released);
    ended.find(|recent| is_same(recent)).map(|recent| recent.operation)
}

/// A completed operation that only the history of the record still has.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Listed {
    pub entry: Recent,
    /// No publication has completed after it.
    pub is_last: bool,
    /// The table that it published, if that is live or retained, and unchanged.
    pub table: Option<GenerationIdentity>,
    /// The record as it is now.
    pub record: Record,
}

impl Listed {
    pub(super) fn of(stored: &StoredRecord, operation: Digest) -> Option<Self> {
        let StoredRecord { record, version } = stored;
        let mut completed = record.recent_with_self(*version);
        completed.retain(|recent| recent.ending == Ending::Completed);
        let entry = completed.iter().rfind(|recent| recent.operation == operation)?.clone();
        let retained = record.generations().into_iter().flat_map(|kept| kept.identities).flatten();
        let bound = record.payload.predecessor.iter().chain([&record.payload.desired]).cloned();
        let table = bound.chain(retained).find(|table| table.digest() == entry.desired);
        Some(Self { is_last: completed.last() == Some(&entry), entry, table, record: record.clone() })
    }
}
