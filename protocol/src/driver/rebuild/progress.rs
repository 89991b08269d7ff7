//! How far the scan, the copy and the comparison have come, and how long they will take. No decision depends on it.

use crate::rebuild::chunks::chunk::scaled;

/// A rate is measured over one to two such periods, or else over the last statements.
const PERIOD_MS: u64 = 60_000;
/// A shorter time is mostly the overhead of the statements, and gives no rate.
const RATE_MS_MIN: u64 = 2_000;
const MINUTE_NANOSECONDS: u64 = 60_000_000_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Progress {
    pub scan: Meter,
    pub copy: Meter,
    pub comparison: Meter,
    /// The copy has caught up.
    pub(super) is_comparing: bool,
    /// Until the comparison has a rate of its own, it is taken to cost this much.
    pub(super) comparison_cost: Option<RowCost>,
    /// It stands in for that while the spec limits the rate.
    pub(super) throttled_cost: Option<RowCost>,
    pub(super) is_sampled: bool,
}

/// The time that the comparison takes for one row of either table: this long, and this share of the time that the copy takes for a row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RowCost {
    pub(super) nanoseconds: u64,
    pub(super) per_mille_of_copy: u64,
}

/// The rows of one step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Meter {
    pub done: u64,
    pub total: u64,
    rows_per_minute: Option<u64>,
    /// The spec's rate limit allows this many. The measured rate is higher at first, because the wait for a chunk comes after it.
    pub(super) allowed_per_minute: Option<u64>,
    /// The rate counts from the first of these, and the second will take its place.
    since: Option<[Point; 2]>,
    updated_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Point {
    done: u64,
    at_ms: u64,
}

impl Progress {
    /// The name of the present step, and its rows.
    pub fn running(&self) -> (&'static str, &Meter) {
        if self.scan.left() > 0 {
            ("scan", &self.scan)
        } else if self.is_comparing {
            ("comparison", &self.comparison)
        } else {
            ("copy", &self.copy)
        }
    }

    /// There is no estimate until each step that is left has a rate or a measured cost.
    pub fn seconds_left(&self) -> Option<u64> {
        let copy = if self.is_comparing { 0 } else { self.copy.seconds_at(None)? };
        Some(
            self.scan.seconds_at(None)?
                + copy
                + self.comparison.seconds_at(self.expected_comparison_rate())?,
        )
    }

    fn expected_comparison_rate(&self) -> Option<u64> {
        let RowCost { nanoseconds, per_mille_of_copy } = self.throttled_cost.or(self.comparison_cost)?;
        let of_copy = scaled(MINUTE_NANOSECONDS, per_mille_of_copy, self.copy.rate()?.saturating_mul(1_000));
        Some(MINUTE_NANOSECONDS / (nanoseconds + of_copy).max(1)).filter(|rate| *rate > 0)
    }

    /// Counts in the rows that the running statements have written or read, this long after the last update.
    pub(super) fn add_running(&mut self, written: u64, read: u64, elapsed_ms: u64) {
        // A running query of the comparison reports its rows late, so a sample tells its rate better.
        let has_cost = self.is_comparing && self.expected_comparison_rate().is_some();
        let (meter, rows) = if self.scan.left() > 0 {
            (&mut self.scan, read)
        } else if self.is_comparing {
            (&mut self.comparison, read)
        } else {
            (&mut self.copy, written)
        };
        // The step is not over until its statement is.
        let done = meter.done + rows.min(meter.left().saturating_sub(1));
        if meter.rows_per_minute.is_none() && !has_cost {
            meter.update(done, meter.total, meter.updated_ms + elapsed_ms);
        }
        meter.done = done;
    }
}

impl Meter {
    /// The time counts from the last update before the first progress.
    pub(super) fn update(&mut self, done: u64, total: u64, now_ms: u64) {
        let now = Point { done, at_ms: now_ms };
        match self.since {
            Some([first, second]) if done > self.done => {
                if now_ms >= first.at_ms + RATE_MS_MIN {
                    self.rows_per_minute =
                        Some(scaled(done - first.done, 60_000, now_ms - first.at_ms).max(1));
                }
                if now_ms > second.at_ms + PERIOD_MS {
                    self.since = Some([second, now]);
                }
            }
            Some([first, _]) if done == self.done && done > first.done => {}
            _ => self.since = Some([now; 2]),
        }
        (self.done, self.total, self.updated_ms) = (done, total, now_ms);
    }

    /// The step is about to send its next statement.
    pub(super) fn resume(&mut self, now_ms: u64) {
        self.update(self.done, self.total, now_ms);
    }

    pub fn seconds_left(&self) -> Option<u64> {
        self.rows_per_minute.and(self.seconds_at(None))
    }

    fn rate(&self) -> Option<u64> {
        Some(self.rows_per_minute?.min(self.allowed_per_minute.unwrap_or(u64::MAX)).max(1))
    }

    fn left(&self) -> u64 {
        self.total.saturating_sub(self.done)
    }

    fn seconds_at(&self, assumed: Option<u64>) -> Option<u64> {
        if self.left() == 0 {
            return Some(0);
        }
        Some(scaled(self.left(), 60, self.rate().or(assumed)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_forgets_a_fast_start_and_includes_the_comparison() {
        let mut progress = Progress::default();
        progress.comparison.total = 20_000;
        progress.copy.update(0, 10_000, 0);
        assert_eq!(progress.seconds_left(), None);
        for second in 1..=200 {
            progress.copy.update(5_000 + 10 * second, 10_000, 1_000 * second);
        }
        assert_eq!((progress.copy.seconds_left(), progress.seconds_left()), (Some(300), None));
        progress.comparison_cost = Some(RowCost { nanoseconds: 5_000_000, per_mille_of_copy: 50 });
        assert_eq!(progress.seconds_left(), Some(500));
    }

    #[test]
    fn a_fast_first_chunk_does_not_hide_the_rate_limit() {
        let throttled_cost = Some(RowCost { nanoseconds: 0, per_mille_of_copy: 500 });
        let mut progress = Progress { throttled_cost, ..Progress::default() };
        progress.comparison.total = 8_000;
        progress.copy.allowed_per_minute = Some(6_000);
        progress.copy.update(0, 4_000, 0);
        assert_eq!(progress.seconds_left(), None);
        progress.copy.update(1_000, 4_000, 2_000);
        assert_eq!(progress.seconds_left(), Some(30 + 40));
    }

    #[test]
    fn neither_a_scan_nor_one_short_chunk_gives_a_time_left() {
        let mut progress = Progress { comparison_cost: Some(RowCost::default()), ..Progress::default() };
        progress.copy.update(0, 10_000, 0);
        progress.scan.update(0, 10_000, 0);
        progress.scan.update(10_000, 10_000, 9_000);
        progress.copy.resume(9_000);
        progress.copy.update(100, 10_000, 9_050);
        assert_eq!(progress.seconds_left(), None);
        progress.copy.update(1_000, 10_000, 11_000);
        assert_eq!(progress.seconds_left(), Some(18));
    }
}
