//! Decides when to abort a set's undecided attempt that this process did not begin (S-2).
//!
//! Such an attempt belongs to a process that has died, or to a second operator.
//! Aborting it is always safe, but two operators that do so at once may never finish.

use crate::types::canonical::Digest;
use crate::types::limits::SET_STANDSTILL_MS;

/// How long such an attempt is left alone, by how many this process has aborted. The first is most likely a dead process's.
const PATIENCE_MS: [u64; 3] = [0, 5_000, 20_000];

/// What a process remembers of a set's attempts, each named by the fence of its first record.
#[derive(Debug, Clone, Default)]
pub(in crate::driver) struct Attempts {
    pub(in crate::driver) own: Option<Digest>,
    /// Another process's attempt, and when this one first read it (monotonic).
    watched: Option<(Digest, u64)>,
    aborted: usize,
}

impl Attempts {
    /// Whether to abort this attempt now. It is counted if so.
    pub(in crate::driver) fn aborts(&mut self, attempt: Digest, now_ms: u64) -> bool {
        if self.own == Some(attempt) {
            return true;
        }
        self.watched.take_if(|(watched, _)| *watched != attempt);
        let (_, since_ms) = *self.watched.get_or_insert((attempt, now_ms));
        let patience_ms = PATIENCE_MS.get(self.aborted).copied().unwrap_or(SET_STANDSTILL_MS);
        let is_over = now_ms.saturating_sub(since_ms) >= patience_ms;
        self.aborted += usize::from(is_over);
        is_over
    }
}
