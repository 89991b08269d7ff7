//! Chooses for how long the inserts into a target sleep, from what the operator has measured (T-6).
//!
//! A *round* is one write of the record with its statements, and the reads that follow. A delay needs one round before its
//! REPLACE. No estimate here decides whether a REPLACE is safe: one that is too low only costs a try.

use crate::strategy::partitions::Length;

/// At least so much of the delay must be left when a REPLACE is decided, for the write of the record and the statement itself.
pub(super) const AMPLE_MS: u64 = 1_000;
/// It outlasts the default cycle of a Kafka table. A twin that is linked again gets at least as long.
const LONG_MS: u64 = 12_000;
/// The rounds before a REPLACE if the twin is linked again. Some of its steps send nothing, and count as half.
const ROUNDS_TO_RELINK: u64 = 4;

/// What the next delay has to outlast.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Estimate {
    /// The reads just before the delay.
    pub(super) reads_ms: u64,
    /// A recent round under a delay, of any table of the cluster.
    pub(super) recent_round_ms: u64,
    /// For how long the oldest running insert has run.
    pub(super) oldest_insert_ms: u64,
    /// A Kafka table feeds the target.
    pub(super) has_kafka: bool,
    /// The last delay, if its time ran out.
    pub(super) too_short: Option<Length>,
}

impl Estimate {
    pub(super) fn length(self) -> Length {
        Length::covering(self.needed_ms(1).max(if self.has_kafka { LONG_MS } else { 0 }))
    }

    pub(super) fn length_to_relink(self) -> Length {
        Length::covering(self.needed_ms(ROUNDS_TO_RELINK).max(LONG_MS))
    }

    fn needed_ms(self, rounds: u64) -> u64 {
        let round_ms = self.recent_round_ms.max(2 * self.reads_ms);
        // A running insert is half done on average, and another like it may begin just before the delay.
        let inserts_ms = 2 * self.oldest_insert_ms;
        let needed_ms = rounds * round_ms * 3 / 2 + inserts_ms + AMPLE_MS.max(round_ms / 2);
        needed_ms.max(self.too_short.map_or(0, |last| 2 * last.ms()))
    }
}
