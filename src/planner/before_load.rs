//! Decides what of a plan holds whatever is loaded into the candidate, and however long that takes.

use super::report::{Report, Verdict};
use crate::presentation::note::{Level, Note};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;

const LOOKS_MAX: usize = 12;

/// The looks at one candidate.
#[derive(Default)]
pub(crate) struct Looks {
    taken: usize,
    blocks: Vec<Note>,
}

impl Looks {
    /// Cuts the report down, and says whether it is final. Partitions, distribution and references are judged only when the
    /// replicas of the new table have met. A block must be seen twice, because another swap can tear one look.
    pub(super) fn settle(&mut self, report: &mut Report) -> bool {
        self.taken += 1;
        let mut converged = true;
        for note in report.findings.iter_mut().filter(|note| note.is(ErrorCode::CandidateNotConverged)) {
            (note.level, converged) = (Level::Unknown, false);
        }
        report.findings.retain(lasts);
        let blocks = report.findings.iter().filter(|note| note.level == Level::Block).cloned().collect();
        let before = std::mem::replace(&mut self.blocks, blocks);
        let confirmed = self.blocks.iter().any(|block| before.contains(block));
        let is_read = report.findings.iter().all(|note| note.level == Level::Warn);
        report.verdict = match (confirmed, is_read) {
            (true, _) => Verdict::Blocked,
            (_, true) => Verdict::Admissible,
            _ => Verdict::Unknown,
        };
        confirmed || (converged && self.blocks.is_empty()) || self.taken == LOOKS_MAX
    }
}

fn lasts(note: &Note) -> bool {
    // Every partition is allowed to be empty here, also one that the load will create.
    let new_partition = note.is(ErrorCode::SpecInvalid) && note.rule == Rule::T2.id();
    // `publish` creates a missing target only if it is told to.
    let new_target = note.level == Level::Warn && note.rule == Rule::B7.id() && note.code.is_none();
    // The object that is created after the load will be the newer one.
    !(note.level == Level::Wait || new_partition || new_target || note.is(ErrorCode::Superseded))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planner::assemble::{Seen, assemble};
    use publication_protocol::types::finding::Finding;

    fn after(looks: &mut Looks, found: &[&Finding]) -> Option<Verdict> {
        let notes = found.iter().map(|finding| Note::of(finding, false)).collect();
        let mut report = assemble(Seen { notes, ..Seen::default() });
        looks.settle(&mut report).then_some(report.verdict)
    }

    #[test]
    fn a_block_counts_when_it_is_seen_twice_and_a_wait_never() {
        let torn = Rule::B7.blocks(ErrorCode::TargetInvalid, "differs");
        let held = Rule::C8.waits(ErrorCode::AuthorityConflict, "held");
        let mut looks = Looks::default();
        assert_eq!(after(&mut looks, &[&torn]), None);
        assert_eq!(after(&mut looks, &[&held]), Some(Verdict::Admissible));
        assert_eq!(after(&mut looks, &[&torn]), None);
        assert_eq!(after(&mut looks, &[&torn, &held]), Some(Verdict::Blocked));
    }

    #[test]
    fn replicas_that_never_meet_are_told_and_not_waited_for() {
        let (mut looks, behind) =
            (Looks::default(), Rule::B8.waits(ErrorCode::CandidateNotConverged, "behind"));
        let ends: Vec<_> = (0..LOOKS_MAX).filter_map(|_| after(&mut looks, &[&behind])).collect();
        assert_eq!(ends, [Verdict::Unknown]);
    }
}
