//! S-2: a verdict never frees one record of a set.

use super::refuse;
use crate::record::Record;
use crate::types::finding::Finding;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// `next` is what the verdict would store. It keeps the record's phase instead, and the verdict's note tells the set how to end
/// it after the second decision. Only the release of an undecided first record stands, because that aborts the whole set.
pub(super) fn keep_held(record: &Record, next: &mut Record) -> Result<(), Finding> {
    let Some(set) =
        record.extension.set.as_ref().filter(|_| !record.phase.is_final() && next.phase.is_final())
    else {
        return Ok(());
    };
    if record.phase != Phase::Prepared {
        next.phase = record.phase;
    } else if set.first.is_some() || set.commit.is_some() {
        let message = "a set holds this Keeper record; if the set has committed, use a Revert verdict, and otherwise the operator frees it by itself";
        return Err(refuse(Rule::S2, message));
    }
    Ok(())
}
