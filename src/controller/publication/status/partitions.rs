//! T: what a status says differently when only partitions are replaced.

use crate::api::{ClusterPublicationStatus, Word};
use publication_protocol::admission::partitions::shown;
use publication_protocol::driver::Report;
use publication_protocol::record::{Extension, Record};
use publication_protocol::types::phase::Phase;

/// A list of partition ids that always fits into a status.
const SHORT_LIST_BYTES: usize = 512;
/// The longer lists together. The longest that can exist fits.
const LONG_LISTS_BYTES: usize = 17 * 1024;

/// Leaves out the partition ids of retained tables for which there is no room, oldest first. A rollback needs them.
pub(crate) fn fit_lists(status: &mut ClusterPublicationStatus, has_room: bool) {
    let mut room = if has_room { LONG_LISTS_BYTES } else { 0 };
    for kept in status.retained.iter_mut().rev() {
        let bytes: usize = kept.partitions.iter().map(|id| id.0.len() + 3).sum();
        match room.checked_sub(bytes) {
            _ if bytes <= SHORT_LIST_BYTES => {}
            Some(left) => room = left,
            None => kept.partitions.clear(),
        }
    }
}

/// How far the replacement is, or else the step that the publication is waiting in.
pub(super) fn progress(report: &Report) -> String {
    let counted = report.stored.as_ref().and_then(|stored| counted(&stored.record));
    counted.unwrap_or_else(|| super::progress::step(report).to_owned())
}

fn counted(record: &Record) -> Option<String> {
    let partial =
        record.extension.partial.as_ref().filter(|it| record.phase.is_dispatched() && !it.reverts)?;
    let (done, all) = (partial.replaced(), partial.partitions.len());
    let keeps = partial.retain_seconds.is_some() && partial.verified_twin().is_none();
    let doing = if keeps { "keeping the old partitions; " } else { "" };
    (done < all).then(|| format!("{doing}{done} of {all} partitions are replaced"))
}

/// The message of the `Dispatched` condition.
pub(super) fn dispatched(extension: &Extension) -> Option<String> {
    extension
        .partial
        .as_ref()
        .map(|partial| format!("the operator has committed to replacing {}", shown(&partial.partitions)))
}

/// The `CleanedUp` condition of a publication that the operator has completed.
pub(super) fn cleaned_up(record: &Record) -> Option<(Word, String)> {
    let by_verdict = record.payload.verdicts.iter().any(|verdict| verdict.decision == "Committed");
    let partial =
        record.extension.partial.as_ref().filter(|_| record.phase == Phase::Completed && !by_verdict)?;
    Some(match partial.verified_twin() {
        Some(twin) if partial.retain_seconds == Some(0) => (
            Word::Completed,
            format!("the old partitions are in {}, which the operator drops next", twin.name),
        ),
        Some(twin) => (Word::Retained, format!("the old partitions are kept in {}", twin.name)),
        None => {
            (Word::Completed, "the old partitions and the candidate are gone from every replica".to_owned())
        }
    })
}
