//! What every driver leaves to its next pass: when to look again, and what it has seen so far.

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
    /// D-5: a record version, and when this observer first read it (monotonic).
    pub seen: Option<(u64, u64)>,
    /// C-13: since when members disagree.
    pub stale_since: Option<u64>,
    /// F-3: since when the present trouble lasts.
    pub trouble_since: Option<u64>,
    /// F-3: waits in a row, for backoff.
    pub attempt: u32,
}
