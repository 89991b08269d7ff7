//! Holds what every driver leaves to its next pass: when to look again, and what it has seen so far.

use crate::types::canonical::Digest;

/// When to look again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Requeue {
    /// At once.
    Now,
    /// After this long.
    AfterMs(u64),
    /// Only when something changes.
    Never,
}

/// Kept by the observer between passes, in memory only; losing it makes waits longer, never shorter.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Memory {
    /// A record version, and when this observer first read it (monotonic) (D-5).
    pub seen: Option<(u64, u64)>,
    /// Since when replicas disagree (C-13).
    pub stale_since: Option<u64>,
    /// Since when the present trouble lasts (F-3).
    pub trouble_since: Option<u64>,
    /// A digest of the findings about a wrong row count, and since when they have stayed the same (B-8).
    pub miscounted: Option<(Digest, u64)>,
    /// Waits in a row, for backoff (F-3).
    pub attempt: u32,
}
