//! How far the scan, the copy and the comparison have come, and how long they will take. No decision depends on it.

use crate::rebuild::chunks::chunk::scaled;

/// A rate is measured over one to two such periods, or else over the last statements.
const PERIOD_MS: u64 = 60_000;
/// The first statement of a step gives a rate once it has run this long.
const FIRST_RATE_MS: u64 = 5_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    pub scan: Meter,
    pub copy: Meter,
    pub comparison: Meter,
    /// The copy has caught up.
    pub(super) is_comparing: bool,
    /// Until it has a rate of its own, the comparison is taken to read so many rows in the time in which one is copied.
    pub(super) compared_per_copied: u64,
}

/// The rows of one step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Meter {
    pub done: u64,
    pub total: u64,
    rows_per_minute: Option<u64>,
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

    /// There is no estimate until some step has a rate.
    pub fn seconds_left(&self) -> Option<u64> {
        let copied = self.copy.rows_per_minute.or(self.scan.rows_per_minute);
        let compared = copied.map(|it| it.saturating_mul(self.compared_per_copied));
        let copy = if self.is_comparing { 0 } else { self.copy.seconds_at(copied)? };
        Some(self.scan.seconds_at(copied)? + copy + self.comparison.seconds_at(compared)?)
    }

    /// Counts in the rows that the running statements have written or read, this long after the last update.
    pub(super) fn add_running(&mut self, written: u64, read: u64, elapsed_ms: u64) {
        let (meter, rows) = if self.scan.left() > 0 {
            (&mut self.scan, read)
        } else if self.is_comparing {
            (&mut self.comparison, read)
        } else {
            (&mut self.copy, written)
        };
        // The step is not over until its statement is.
        let done = meter.done + rows.min(meter.left().saturating_sub(1));
        if meter.rows_per_minute.is_none() && elapsed_ms > FIRST_RATE_MS {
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
                self.rows_per_minute = Some(scaled(done - first.done, 60_000, now_ms - first.at_ms).max(1));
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

    fn left(&self) -> u64 {
        self.total.saturating_sub(self.done)
    }

    fn seconds_at(&self, assumed: Option<u64>) -> Option<u64> {
        if self.left() == 0 {
            return Some(0);
        }
        Some(scaled(self.left(), 60, self.rows_per_minute.or(assumed)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_forgets_a_fast_start_and_includes_the_comparison() {
        let mut progress = Progress { compared_per_copied: 10, ..Progress::default() };
        progress.comparison.total = 20_000;
        progress.copy.update(0, 10_000, 0);
        assert_eq!(progress.seconds_left(), None);
        for second in 1..=200 {
            progress.copy.update(5_000 + 10 * second, 10_000, 1_000 * second);
        }
        assert_eq!((progress.copy.seconds_left(), progress.seconds_left()), (Some(300), Some(500)));
    }
}
