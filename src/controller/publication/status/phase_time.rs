//! How long operations stay in a phase, by the wall clocks of those who wrote it. Pure.
//!
//! A phase counts where it is left, once. Its beginning is what this process wrote itself, or what the record says of it;
//! where neither knows, nothing is counted.

use publication_protocol::driver::Report;
use publication_protocol::record::Record;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::phase::Phase;

/// The phase that an operation is in, and since when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entered {
    operation: Digest,
    phase: Phase,
    at_ms: u64,
}

/// The phases that this pass left, with how long each took, and the one that the operation is in now.
pub(crate) fn left(before: Option<Entered>, report: &Report) -> (Vec<(Phase, u64)>, Option<Entered>) {
    // Nothing was read: nothing is known to have changed.
    let Some(stored) = &report.stored else { return (Vec::new(), before) };
    let operation = stored.record.operation;
    let mut now = before.filter(|entered| entered.operation == operation);
    let mut left = Vec::new();
    for written in &report.history {
        match now {
            Some(entered) if entered.phase == written.phase => continue,
            Some(entered) => left.push((entered.phase, written.at_ms.saturating_sub(entered.at_ms))),
            None => {}
        }
        now = Some(Entered { operation, phase: written.phase, at_ms: written.at_ms });
    }
    let phase = stored.record.phase;
    let now = now.filter(|entered| entered.phase == phase).or_else(|| {
        let at_ms = recorded(&stored.record)?;
        Some(Entered { operation, phase, at_ms })
    });
    (left, now.filter(|_| !phase.is_final()))
}

/// Since when, where the record says it: each dispatch and the beginning have their time.
fn recorded(record: &Record) -> Option<u64> {
    match record.phase {
        Phase::Prepared => Some(record.payload.prepared_ms),
        Phase::Dispatching | Phase::RetireDispatching | Phase::DropDispatching => {
            record.last_dispatch().map(|dispatch| dispatch.at_ms)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::record_in;
    use publication_protocol::driver::End;
    use publication_protocol::receipt::Look;
    use publication_protocol::record::StoredRecord;

    /// A pass that wrote these phases at these times and left the record in the last of them, or in `phase`.
    fn pass(phase: Phase, written: &[(Phase, u64)]) -> Report {
        let look = |(version, (phase, at_ms)): (usize, &(Phase, u64))| Look {
            at_ms: *at_ms,
            version: version as u64,
            phase: *phase,
            classification: None,
            cause: None,
            evidence: None,
        };
        let stored = StoredRecord { record: record_in(phase, 2), version: 9 };
        Report {
            stored: Some(stored),
            history: written.iter().enumerate().map(look).collect(),
            ..Report::of_nothing(End::Waiting, Vec::new())
        }
    }

    #[test]
    fn each_phase_counts_once_when_it_is_left() {
        let written = [(Phase::Prepared, 1_000), (Phase::Dispatching, 1_200)];
        let (first, entered) = left(None, &pass(Phase::Dispatching, &written));
        assert_eq!(first, [(Phase::Prepared, 200)]);
        // Looks that write nothing, evidence stored in the same phase, and a pass that could not read.
        let (none, entered) = left(entered, &pass(Phase::Dispatching, &[]));
        let (also, entered) = left(entered, &Report::of_nothing(End::Waiting, Vec::new()));
        let (same, entered) = left(entered, &pass(Phase::Dispatching, &[(Phase::Dispatching, 5_000)]));
        assert!(none.is_empty() && also.is_empty() && same.is_empty());
        let written = [(Phase::RetireDispatching, 7_200), (Phase::Completed, 7_100)];
        let (last, entered) = left(entered, &pass(Phase::Completed, &written));
        assert_eq!(last, [(Phase::Dispatching, 6_000), (Phase::RetireDispatching, 0)], "a clock went back");
        assert_eq!(entered, None, "no time is spent in a final phase");
    }

    #[test]
    fn after_a_restart_the_record_says_since_when_or_nothing_is_counted() {
        let dispatching = pass(Phase::Dispatching, &[]);
        let sent = dispatching.stored.as_ref().unwrap().record.last_dispatch().unwrap().at_ms;
        let (_, entered) = left(None, &dispatching);
        let (counted, _) = left(entered, &pass(Phase::InProgress, &[(Phase::InProgress, sent + 40)]));
        assert_eq!(counted, [(Phase::Dispatching, 40)]);
        let (_, entered) = left(None, &pass(Phase::InProgress, &[]));
        let (counted, _) = left(entered, &pass(Phase::Committed, &[(Phase::Committed, sent + 90)]));
        assert_eq!(counted, [], "nobody knows when it began");
    }

    #[test]
    fn another_operation_of_the_same_object_has_a_time_of_its_own() {
        let (_, entered) = left(None, &pass(Phase::Prepared, &[(Phase::Prepared, 1_000)]));
        let mut other = pass(Phase::Dispatching, &[(Phase::Dispatching, 9_000)]);
        other.stored.as_mut().unwrap().record.operation = Digest::of_bytes(b"other");
        assert_eq!(left(entered, &other).0, []);
    }
}
