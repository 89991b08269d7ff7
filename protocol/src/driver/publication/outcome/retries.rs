//! What one pass tells the next about calls that failed.

use crate::authority::Write;
use crate::authority::local::LocalOutcome;
use crate::authority::refusal::Refusal;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// Status writes that may fail in a row before the object gives up its record. One or two conflicts are normal.
const WITNESS_FAILURES_MAX: u32 = 3;

/// Kept in memory between the passes of one operation. Losing it is safe: the record alone then decides.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Retries {
    /// N-6: a refused statement that the record still waits for. Whatever refused it (a query limit, a changed password)
    /// often refuses the next reads and writes too, so this has to outlive the pass.
    pub(crate) refused: Option<(Refusal, Finding)>,
    /// P-5: the version of the candidate and its sharding key whose rows were all on the right shard.
    pub(crate) distribution_proved: Option<Digest>,
    /// Admission has refused the tables, so it no longer reads everything at once.
    pub(crate) reads_in_order: bool,
    /// V-4: how far the reclaim of the candidate's surplus copies has got.
    pub(crate) placing: crate::driver::placement::Remembered,
    /// N-6: statements refused in a row.
    pub(crate) refusals: u32,
    /// C-10: a PREPARED write that got no response, and the version that it would replace (none for an INSERT).
    pub(crate) unanswered_prepare: Option<(Option<u64>, Box<Write>)>,
    /// C-14: status writes that failed in a row.
    pub(crate) witness_failures: u32,
    /// G-4: the epoch of a failed cleanup statement whose retry somebody requested. Set from the status before each pass.
    pub(crate) requested_epoch: Option<u64>,
    /// S-3: an undecided attempt of a set, and when this process first read it (monotonic).
    pub(crate) watched: Option<(crate::types::identity::FenceToken, u64)>,
    /// C-11, Q-1: the record of another Kubernetes cluster that is waited for.
    pub(crate) foreign: Option<crate::driver::publication::admit::owner::Watched>,
    /// G-7: the writes that may still reach the old table.
    pub(crate) earlier_writes: crate::driver::publication::observe::old_table::EarlierWrites,
    /// T-6: the delays of the inserts that were given up since the last REPLACE.
    pub(crate) delay_tries: crate::driver::publication::dispatch::delay::Tries,
    /// the server of each statement that a repair is sending.
    pub(crate) repair_servers: Vec<ServerUuid>,
    /// the last error code with which each server answered a repair.
    pub(crate) repair_errors: BTreeMap<ServerUuid, u32>,
}

impl Retries {
    /// The object's status cannot be written, so it cannot publish and other objects should not wait for it.
    pub fn status_is_unwritable(&self) -> bool {
        self.witness_failures >= WITNESS_FAILURES_MAX
    }

    /// Remembers the error codes for the report. They decide nothing.
    pub(crate) fn note_repair_answers(&mut self, outcomes: &[LocalOutcome]) {
        for (server, outcome) in std::mem::take(&mut self.repair_servers).into_iter().zip(outcomes) {
            if let LocalOutcome::Failed(code) = outcome {
                self.repair_errors.insert(server, *code);
            }
        }
    }

    /// A write that takes a record for a set, and lands late, belongs to an attempt that cannot commit (S-3, S-5).
    pub(crate) fn for_a_set(self) -> Self {
        Self { unanswered_prepare: None, ..self }
    }

    /// For the model checker, which has no admission deadlines and no pauses.
    #[cfg(test)]
    pub(crate) fn keep_only_the_refusal(&mut self) {
        *self = Self { refused: self.refused.take(), ..Self::default() };
    }
}
