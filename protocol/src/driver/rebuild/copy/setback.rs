//! Counts how often verified rows have to be copied again, which is called a setback, and fails a rebuild that never catches
//! up (Y-3).

use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop, waits};
use crate::record::rebuild::{Group, Rebuild, Stage};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::ops::Range;

/// The rebuild fails after rows had to be copied again this many times, without the copy getting further than before.
const SETBACKS_MAX: usize = 10;

/// Calls `void`, which marks copied rows of the `linked` replica groups to be deleted and copied again. If it marks any, this
/// counts a setback and shows `cause` in the status. Too many setbacks fail the rebuild.
pub(in crate::driver::rebuild) fn correct<P>(
    run: &mut Run<'_, P>,
    linked: Range<usize>,
    cause: &str,
    void: impl FnOnce(&mut [Group]),
) -> Step<()> {
    let record = &mut run.record;
    let mut groups = record.groups[linked.clone()].to_vec();
    void(&mut groups);
    if groups.iter().zip(&record.groups[linked.clone()]).any(|(now, before)| now.copied != before.copied) {
        outside_of_a_pause(record)?;
        record.setbacks.add(run.view.rows_left);
        run.view.set_back(cause.to_owned());
        record.set_back();
    }
    record.groups.splice(linked, groups);
    // The limit grows with the number of shards, because a single mutation counts once on each of them.
    if record.setbacks.count > SETBACKS_MAX * record.groups.len() {
        let reloads = if record.dictionaries.is_some() { "changes of the dictionaries, " } else { "" };
        let message = format!(
            "the copy did not catch up in {SETBACKS_MAX} tries, and the target is as it was: its copied rows keep changing, last through {cause}; stop {reloads}UPDATEs, and DELETEs that the candidate cannot repeat"
        );
        return Err(Stop::Fail(Rule::Y3.blocks(ErrorCode::CandidateNotConverged, message)));
    }
    Ok(())
}

fn outside_of_a_pause(record: &Rebuild) -> Result<(), Finding> {
    if record.stage == Stage::Paused {
        return Err(waits(Rule::Y3, "copied rows have changed, and have to be copied again"));
    }
    Ok(())
}
