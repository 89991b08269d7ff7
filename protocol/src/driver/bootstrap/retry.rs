//! B-6: when a CREATE of the control table that did not succeed may be sent again.

use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use crate::types::limits::{BOOTSTRAP_AGAIN_MS, STALLED_REOBSERVE_MS};
use std::collections::BTreeMap;

/// Doubles with each attempt that the DDL queue does not show as failed.
const FIRST_PAUSE_MS: u64 = 2_000;

/// Two clocks drift apart by less than 1 ms in this time. A fixed allowance would hide the restart of a young server.
const DRIFT_PERIOD_MS: u64 = 500;

/// When a server started, as two bounds on the operator's monotonic clock. No two clocks are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct StartTime {
    earliest_ms: i64,
    latest_ms: i64,
}

impl StartTime {
    /// From the server's `uptime()` and the times just before and after the query.
    pub fn from_uptime(uptime_s: u64, asked_ms: u64, answered_ms: u64) -> Self {
        let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        let up_ms = signed(uptime_s.saturating_mul(1_000));
        Self {
            // The server rounds down to whole seconds.
            earliest_ms: signed(asked_ms).saturating_sub(up_ms.saturating_add(1_000)),
            latest_ms: signed(answered_ms).saturating_sub(up_ms),
        }
    }

    fn is_surely_after(self, other: Self, elapsed_ms: u64) -> bool {
        self.earliest_ms > other.latest_ms.saturating_add_unsigned(elapsed_ms / DRIFT_PERIOD_MS)
    }
}

/// The facts whose change justifies another attempt.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Circumstances {
    pub(super) root: RootId,
    /// The generation of the PublicationCluster.
    pub(super) generation: Option<i64>,
    pub(super) started: BTreeMap<ServerUuid, StartTime>,
    pub(super) at_ms: u64,
}

/// A CREATE that did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Attempt {
    circumstances: Circumstances,
    count: u32,
    /// Another process sent it, so this one does not know what has changed since.
    inherited: bool,
    pub(super) finding: Finding,
}

impl Attempt {
    /// The attempt after `last`. The count starts again for another root.
    pub(super) fn after(last: Option<&Self>, circumstances: Circumstances, finding: Finding) -> Self {
        let before = last.filter(|last| last.is_of(circumstances.root)).map_or(0, |last| last.count);
        Self { circumstances, count: before.saturating_add(1), inherited: false, finding }
    }

    /// A failed attempt of another process, as this process first sees it in the DDL queue.
    pub(super) fn inherited(circumstances: Circumstances, finding: Finding) -> Self {
        Self { inherited: true, ..Self::after(None, circumstances, finding) }
    }

    pub(super) fn is_of(&self, root: RootId) -> bool {
        self.circumstances.root == root
    }

    /// A spec edit or a restarted replica allows a retry at once. Otherwise an attempt that `failed` in the DDL queue waits
    /// for the longest pause, because some fixes are invisible, and an attempt with an unknown result backs off.
    pub(super) fn may_be_repeated(&self, now: &Circumstances, failed: bool) -> bool {
        let then = &self.circumstances;
        // The operator cannot see a new grant, and a refused statement takes no room in the queue.
        let retry_sooner = self.finding.code == ErrorCode::AccessDenied || self.inherited;
        let longest = if retry_sooner { STALLED_REOBSERVE_MS } else { BOOTSTRAP_AGAIN_MS };
        let pause = if failed { longest } else { (FIRST_PAUSE_MS << self.count.min(16)).min(longest) };
        let elapsed_ms = now.at_ms.saturating_sub(then.at_ms);
        let restarted = |(server, started): (&ServerUuid, &StartTime)| {
            then.started.get(server).is_none_or(|before| started.is_surely_after(*before, elapsed_ms))
        };
        then.generation != now.generation || now.started.iter().any(restarted) || elapsed_ms >= pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::identity::Random;

    const HOUR: u64 = BOOTSTRAP_AGAIN_MS;

    fn root(byte: u8) -> RootId {
        RootId::draw(&Random([byte; 32]))
    }

    fn server(n: u32) -> ServerUuid {
        ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).unwrap()
    }

    fn between((earliest_ms, latest_ms): (i64, i64)) -> StartTime {
        StartTime { earliest_ms, latest_ms }
    }

    fn at(at_ms: u64) -> Circumstances {
        let started = [(server(1), between((0, 900))), (server(2), between((-5_000, -4_000)))].into();
        Circumstances { root: root(1), generation: Some(3), started, at_ms }
    }

    fn failure() -> Finding {
        Finding::block(ErrorCode::CapabilityMissing, "B-4", "no")
    }

    /// ACCESS_DENIED promises a look at least every 10 minutes.
    // proves: B-6
    #[test]
    fn what_was_refused_for_want_of_a_right_is_tried_again_within_ten_minutes() {
        let refused = || Finding::block(ErrorCode::AccessDenied, "B-6", "no right");
        let last =
            (0..20).fold(None, |last, _| Some(Attempt::after(last.as_ref(), at(0), refused()))).unwrap();
        assert!(!last.may_be_repeated(&at(STALLED_REOBSERVE_MS - 1), false));
        assert!(last.may_be_repeated(&at(STALLED_REOBSERVE_MS), false));
    }

    /// The servers may have been mended and restarted while no operator looked.
    // proves: B-6
    #[test]
    fn a_failure_of_an_earlier_process_stands_for_ten_minutes() {
        let found = Attempt::inherited(at(0), failure());
        assert!(!found.may_be_repeated(&at(STALLED_REOBSERVE_MS - 1), true));
        assert!(found.may_be_repeated(&at(STALLED_REOBSERVE_MS), true));
    }

    // proves: B-6
    #[test]
    fn a_known_failure_is_sent_again_only_when_something_changed_or_after_an_hour() {
        let failed = Attempt::after(None, at(0), failure());
        assert!(!failed.may_be_repeated(&at(0), true));
        assert!(!failed.may_be_repeated(&at(HOUR - 1), true));
        assert!(failed.may_be_repeated(&at(HOUR), true));
        assert!(failed.may_be_repeated(&Circumstances { generation: Some(4), ..at(1) }, true));
        let with = |started: &[(u32, (i64, i64))]| Circumstances {
            started: started.iter().map(|(n, bounds)| (server(*n), between(*bounds))).collect(),
            ..at(1)
        };
        // The same start, measured less exactly by a slow answer; and a replica that was not asked.
        assert!(!failed.may_be_repeated(&with(&[(1, (-9_000, 5_000)), (2, (-4_500, 100))]), true));
        assert!(!failed.may_be_repeated(&with(&[(1, (0, 900))]), true));
        // The clocks have drifted for most of an hour.
        let drifted = Circumstances { at_ms: HOUR - 1, ..with(&[(1, (5_900, 7_000))]) };
        assert!(!failed.may_be_repeated(&drifted, true));
        // A certain restart, and a new replica.
        assert!(!failed.may_be_repeated(&with(&[(1, (900, 2_000)), (2, (-5_000, -4_000))]), true));
        assert!(failed.may_be_repeated(&with(&[(1, (901, 2_000)), (2, (-5_000, -4_000))]), true));
        assert!(failed.may_be_repeated(&with(&[(3, (-9_000, -8_000))]), true));
    }

    // proves: B-6
    #[test]
    fn an_attempt_without_a_known_end_is_repeated_with_growing_pauses() {
        let mut last: Option<Attempt> = None;
        let mut pauses = Vec::new();
        for _ in 0..14 {
            let attempt = Attempt::after(last.as_ref(), at(0), failure());
            pauses.push(
                (1..=HOUR).step_by(999).find(|ms| attempt.may_be_repeated(&at(*ms), false)).unwrap_or(HOUR),
            );
            last = Some(attempt);
        }
        assert!(pauses[0] >= 4_000 && pauses.is_sorted() && pauses[13] >= HOUR - 999, "{pauses:?}");
        // A week of them has room in the queue.
        let (grown, rest) = (pauses.len() as u64, 7 * 24 * HOUR / HOUR);
        assert!(grown + rest < 1_000);
        // Another root begins anew.
        let other = Circumstances { root: root(2), ..at(0) };
        assert_eq!(Attempt::after(last.as_ref(), other, failure()).count, 1);
    }

    // proves: B-6
    #[test]
    fn a_start_time_follows_from_the_uptime_and_the_times_around_the_probe() {
        assert_eq!(StartTime::from_uptime(10, 20_000, 21_500), between((9_000, 11_500)));
        // The server has been up for longer than the operator's machine.
        assert_eq!(StartTime::from_uptime(100, 20_000, 20_000), between((-81_000, -80_000)));
    }
}
