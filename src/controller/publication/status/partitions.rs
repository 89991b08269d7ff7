//! T: what a status says differently when only partitions are replaced.

use crate::api::Word;
use publication_protocol::admission::partitions::shown;
use publication_protocol::phase::Phase;
use publication_protocol::record::{Extension, Record};

/// The message of the `Dispatched` condition.
pub(super) fn dispatched(extension: &Extension) -> Option<String> {
    extension
        .partial
        .as_ref()
        .map(|partial| format!("the operator has committed to replacing {}", shown(&partial.partitions)))
}

/// The `CleanedUp` condition of a publication that the operator has completed.
pub(super) fn cleaned_up(record: &Record, extension: &Extension) -> Option<(Word, String)> {
    let by_verdict = record.payload.verdicts.iter().any(|verdict| verdict.decision == "Committed");
    let partial = extension.partial.as_ref().filter(|_| record.phase == Phase::Completed && !by_verdict)?;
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
