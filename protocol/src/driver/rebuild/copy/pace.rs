//! Decides how large each statement of the copy may be and when the next may start, from the spec's limits and recent
//! failures (Y-2).

use crate::driver::rebuild::failure::{Failure, SEE_THE_LOG, retried};
use crate::driver::rebuild::port::Effort;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::Server;
use crate::rebuild::chunks::chunk::{Limit, Size, scaled};
use crate::rebuild::chunks::threads;
use crate::rebuild::method::Method;
use crate::rebuild::method::input::Input;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::NoAnswer;
use crate::types::server_error::{MEMORY_LIMIT_EXCEEDED, S3_ERROR, TOO_MANY_BYTES, TOO_MANY_ROWS};

const CHUNK: Size = Size { rows: 8 << 20, bytes: 1 << 30 };
/// A chunk whose INSERT has an ORDER BY is smaller, because it is sorted in memory.
const ORDERED_CHUNK: Size = Size { rows: 4 << 20, bytes: 256 << 20 };
/// A view mostly takes little time for a row, so the reads between two chunks would otherwise cost as much as the chunks.
const VIEW_CHUNK: Size = Size { rows: 32 << 20, ..CHUNK };
/// One statement of the comparison reads at most this much.
const COMPARED: Size = Size { rows: 32 << 20, bytes: 2 << 30 };
/// A large part is copied in slices, and starts over if a merge replaces it. Larger slices finish sooner but need more memory, so
/// they exceed the chunk sizes above only after this many restarts.
const LOSSES_BY_CHANCE: u32 = 3;
/// Each row is read three times: once by the INSERT, and once in each table for the checksums.
pub(super) const READS_PER_ROW: u64 = 3;
/// With a rate limit, a chunk is sized to take about this long, so that a change of the limit applies soon.
const CHUNK_SECONDS: u64 = 10;
/// Estimates assume at least this speed. The time of a small copy is mostly overhead, and says nothing about a large one.
const BYTES_PER_SECOND_MIN: u64 = 10_000_000;
const TOO_LARGE: [u32; 3] = [TOO_MANY_ROWS, MEMORY_LIMIT_EXCEEDED, TOO_MANY_BYTES];
const HALVINGS_MAX: u32 = 8;
/// After this many chunks without a failure, a chunk size that was halved is doubled again.
const RECOVERY_CHUNKS: u32 = 64;
/// After this many scans or comparisons without a failure, their halved size is doubled again. That is sooner than for INSERTs,
/// because a failed SELECT leaves no rows to delete.
const RECOVERY_QUERIES: u32 = 8;
const FAILURES_MAX: u32 = 16;
const HEARTBEAT_MS_MIN: u64 = 1_000;

/// How much one statement of the comparison may read. It only reads, so that is two chunks.
pub(in crate::driver::rebuild) fn comparison_limit(request: &Request, max_chunk_rows: Option<u64>) -> Size {
    let rows = request.threshold(COMPARED.rows).min(max_chunk_rows.unwrap_or(u64::MAX).saturating_mul(2));
    Size { rows, bytes: request.threshold(COMPARED.bytes) }
}

/// The kinds of statements that a rebuild runs. Each kind shrinks only after its own failures, because they differ in how much
/// memory they need, and when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::rebuild) enum Work {
    Copy,
    Scan,
    Comparison,
}

/// The recent failures and successes of one kind of statement, and how often its size has been halved.
#[derive(Debug, Clone, Copy, Default)]
struct Streak {
    halvings: u32,
    failures: u32,
    successes: u32,
}

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Pace {
    /// One entry for each variant of [`Work`], in that order.
    streaks: [Streak; 3],
    heartbeat_ms: Option<u64>,
    /// How often a merge or a DELETE has replaced a large part while it was being copied in slices. Each time the slices grow, so
    /// that the part can be finished before it is replaced again.
    pub(super) lost_slices: u32,
    /// Which view of a backfill, or pass of a rebalance, last copied a part in slices. The value is its `Method::prefix`.
    slicer: Option<String>,
    /// A weighted count of the chunks in a row whose checksums have differed. The rebuild fails when it reaches `MISMATCHES_MAX`.
    pub(super) mismatches: u32,
    /// When the last chunk began, and its size in the replica group where it was largest. The rate limit uses both.
    last_begun_ms: u64,
    last_bytes: u64,
    /// The speed of the fastest chunk so far, including the time to verify it.
    bytes_per_second: u64,
}

impl Pace {
    pub(super) fn limit(
        &self,
        method: &Method,
        is_sorted: bool,
        max_rows: Option<u64>,
        throttle: Option<u64>,
    ) -> Limit {
        let grown = |value: u64, losses: u32| value.saturating_mul(4_u64.saturating_pow(losses));
        let read = |value: u64| {
            let value = value.max(scaled(value, method.threads, threads::DEFAULT));
            grown(value, self.lost_slices.saturating_sub(LOSSES_BY_CHANCE)) >> self.halvings(Work::Copy)
        };
        let written = |value: Option<u64>| grown(value.unwrap_or(u64::MAX), self.lost_slices);
        let size = match &method.input {
            _ if is_sorted => ORDERED_CHUNK,
            Input::View(feed) if !feed.relates_rows => VIEW_CHUNK,
            Input::Target | Input::Copies(_) | Input::Kept(_) | Input::View(_) => CHUNK,
        };
        let throttled = throttle.map(|rate| scaled(rate, CHUNK_SECONDS, READS_PER_ROW));
        Limit {
            read: Size { rows: read(size.rows), bytes: read(size.bytes) },
            written: Size { rows: written(max_rows), bytes: written(throttled) },
            whole_parts: method.feed().is_some_and(|it| it.relates_rows),
        }
    }

    pub(in crate::driver::rebuild) fn halvings(&self, work: Work) -> u32 {
        self.streaks[work as usize].halvings
    }

    pub(in crate::driver::rebuild) fn effort(&self, work: Work, bytes_per_second: Option<u64>) -> Effort {
        Effort { halvings: self.halvings(work), bytes_per_second, heartbeat_ms: self.heartbeat_ms }
    }

    /// How long the next chunk has to wait to stay within the rate limit `throttle`, which is in bytes per second.
    pub(in crate::driver::rebuild) fn wait_ms(&self, throttle: Option<u64>, now_ms: u64) -> u64 {
        let takes_ms = throttle.map_or(0, |rate| scaled(self.last_bytes, READS_PER_ROW * 1_000, rate));
        self.last_begun_ms.saturating_add(takes_ms).saturating_sub(now_ms)
    }

    /// Estimates how long it would take to copy this many bytes without a rate limit.
    pub(in crate::driver::rebuild) fn estimate_ms(&self, bytes: u64) -> u64 {
        scaled(bytes, 1_000, self.bytes_per_second.max(BYTES_PER_SECOND_MIN))
    }

    pub(super) fn copied(&mut self, bytes: u64, begun_ms: u64, now_ms: u64) {
        self.last_begun_ms = begun_ms;
        self.last_bytes = bytes;
        self.bytes_per_second = self.bytes_per_second.max(scaled(bytes, 1_000, now_ms - begun_ms));
        self.succeeded(Work::Copy);
    }

    pub(in crate::driver::rebuild) fn succeeded(&mut self, work: Work) {
        let streak = &mut self.streaks[work as usize];
        streak.failures = 0;
        streak.successes += 1;
        if streak.successes.is_multiple_of(if work == Work::Copy {
            RECOVERY_CHUNKS
        } else {
            RECOVERY_QUERIES
        }) {
            streak.halvings = streak.halvings.saturating_sub(1);
        }
    }

    /// Notes that `method` has not finished the large part that it copies in slices. `lost_slices` counts the parts that were
    /// replaced during their first slice in this round.
    pub(super) fn goes_on_slicing(&mut self, method: &Method, lost_slices: u32) {
        self.lost_slices += lost_slices;
        self.slicer = Some(method.prefix().to_owned());
    }

    /// Returns to the normal chunk size, but only if `method` is the one that needed larger slices. Otherwise one view of a
    /// backfill would keep shrinking the slices of another, which might then never finish its part.
    pub(super) fn ends_slicing(&mut self, method: &Method) {
        if self.slicer.as_ref().is_none_or(|it| *it == method.prefix()) {
            self.lost_slices = 0;
        }
    }

    pub(super) fn forget_failures(&mut self) {
        self.streaks.iter_mut().for_each(|it| it.failures = 0);
    }

    /// Counts a failed statement, and halves the size of the next ones if it hit a memory or size limit. Returns the finding that
    /// says why the rebuild now waits or is blocked.
    pub(in crate::driver::rebuild) fn failed(
        &mut self,
        work: Work,
        what: &str,
        server: &Server,
        failure: Failure,
    ) -> Finding {
        let Failure { error, elapsed_ms } = failure;
        let streak = &mut self.streaks[work as usize];
        streak.failures += 1;
        streak.successes = 0;
        if error == NoAnswer && elapsed_ms > HEARTBEAT_MS_MIN {
            // A proxy may have closed the connection as idle, so ask for HTTP progress headers from now on. They are off at
            // first, because some proxies cannot handle many headers.
            self.heartbeat_ms = Some(HEARTBEAT_MS_MIN.max(elapsed_ms / 4));
        }
        let message = format!(
            "{what} has failed {} times in a row on {}, the last with {error}",
            streak.failures, server.label
        );
        let blocks = Rule::Y2.blocks(ErrorCode::CapabilityMissing, message);
        if error.is_among(&TOO_LARGE) && streak.halvings == HALVINGS_MAX {
            return blocks.remedied(
                "Smaller statements did not help. Raise the limits in the rebuildUser's profile, or checks.maxMemoryBytes of the PublicationCluster.",
            );
        }
        streak.halvings += u32::from(error.is_among(&TOO_LARGE));
        match retried(what, &server.label, error) {
            why if why.severity == Severity::Block || streak.failures < FAILURES_MAX => why,
            // An S3 outage only makes the rebuild wait, however long it lasts,
            // because the user has nothing to fix in the rebuild.
            why if error.is_among(&[S3_ERROR]) => why,
            _ => blocks.remedied(SEE_THE_LOG),
        }
    }
}
