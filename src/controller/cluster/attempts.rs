//! B-6: when a facade's CREATE that was sent already may be sent again. Whatever the queue shows of it is read first (see
//! `publication_protocol::facade::bootstraps`); this is what else is known of it, in memory only.

use crate::clickhouse::catalog::probe::ServerProbe;
use publication_protocol::code::ErrorCode;
use publication_protocol::finding::Finding;
use publication_protocol::identity::{RootId, ServerUuid};
use publication_protocol::limits::{BOOTSTRAP_AGAIN_MS, STALLED_REOBSERVE_MS};
use std::collections::BTreeMap;

/// Doubled with each attempt that the queue does not show as failed.
const FIRST_PAUSE_MS: u64 = 2_000;

/// How far two clocks may drift apart in an hour, and how a server may round, without being taken for a restart.
const SLACK_MS: i64 = 5_000;

/// When each server started, as two bounds on this process's clock: no two clocks are compared.
pub(crate) type Lives = BTreeMap<ServerUuid, (i64, i64)>;

/// From a probe and the times right before and after it.
pub(crate) fn lives(servers: &[ServerProbe], asked_ms: u64, answered_ms: u64) -> Lives {
    let ms = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let life = |server: &ServerProbe| {
        let up = ms(server.uptime_s.saturating_mul(1_000));
        // Whole seconds, rounded down.
        let earliest = ms(asked_ms).saturating_sub(up.saturating_add(1_000));
        (server.server_uuid.clone(), (earliest, ms(answered_ms).saturating_sub(up)))
    };
    servers.iter().map(life).collect()
}

/// What the facade is to be created with, now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Circumstances {
    pub(crate) root: RootId,
    /// Of the PublicationCluster's spec.
    pub(crate) generation: Option<i64>,
    pub(crate) lives: Lives,
    pub(crate) at_ms: u64,
}

/// The last attempt, or a failed one of an earlier process as this one first saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Attempt {
    with: Circumstances,
    count: u32,
    /// Of an earlier process: nobody knows what has changed since.
    inherited: bool,
    /// What came of it.
    pub(crate) said: Finding,
}

impl Attempt {
    /// One more, if `last` was for the same root.
    pub(crate) fn next(last: Option<&Self>, with: Circumstances, said: Finding) -> Self {
        let before = last.filter(|last| last.with.root == with.root).map_or(0, |last| last.count);
        Self { with, count: before.saturating_add(1), inherited: false, said }
    }

    /// One that failed before this process began, as it is seen now.
    pub(crate) fn inherited(with: Circumstances, said: Finding) -> Self {
        Self { inherited: true, ..Self::next(None, with, said) }
    }

    pub(crate) fn is_of(&self, root: RootId) -> bool {
        self.with.root == root
    }

    /// A known failure stands until something changed; it may be something that shows nowhere, a right for example, so
    /// it is tried again at long last. One whose end nobody knows is tried again with growing pauses.
    pub(crate) fn may_be_repeated(&self, now: &Circumstances, failed: bool) -> bool {
        // A grant shows nowhere, and what was refused left nothing in the queue.
        let longest = match self.said.code {
            ErrorCode::AccessDenied => STALLED_REOBSERVE_MS,
            _ if self.inherited => STALLED_REOBSERVE_MS,
            _ => BOOTSTRAP_AGAIN_MS,
        };
        let pause = if failed { longest } else { (FIRST_PAUSE_MS << self.count.min(16)).min(longest) };
        let restarted = |(server, (earliest, _)): (&ServerUuid, &(i64, i64))| {
            self.with.lives.get(server).is_none_or(|(_, latest)| *earliest > latest.saturating_add(SLACK_MS))
        };
        self.with.generation != now.generation
            || now.lives.iter().any(restarted)
            || now.at_ms.saturating_sub(self.with.at_ms) >= pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build;
    use publication_protocol::identity::Random;

    const HOUR: u64 = BOOTSTRAP_AGAIN_MS;

    fn root(byte: u8) -> RootId {
        RootId::draw(&Random([byte; 32]))
    }

    fn at(at_ms: u64) -> Circumstances {
        let lives = [(build::server(1), (0, 900)), (build::server(2), (-5_000, -4_000))].into();
        Circumstances { root: root(1), generation: Some(3), lives, at_ms }
    }

    fn said() -> Finding {
        Finding::block(ErrorCode::CapabilityMissing, "B-4", "no")
    }

    /// ACCESS_DENIED promises a look at least every 10 minutes.
    // proves: B-6
    #[test]
    fn what_was_refused_for_want_of_a_right_is_tried_again_within_ten_minutes() {
        let refused = || Finding::block(ErrorCode::AccessDenied, "B-6", "no right");
        let last =
            (0..20).fold(None, |last, _| Some(Attempt::next(last.as_ref(), at(0), refused()))).unwrap();
        assert!(!last.may_be_repeated(&at(STALLED_REOBSERVE_MS - 1), false));
        assert!(last.may_be_repeated(&at(STALLED_REOBSERVE_MS), false));
    }

    /// The servers may have been mended and restarted while no operator looked.
    // proves: B-6
    #[test]
    fn a_failure_of_an_earlier_process_stands_for_ten_minutes() {
        let found = Attempt::inherited(at(0), said());
        assert!(!found.may_be_repeated(&at(STALLED_REOBSERVE_MS - 1), true));
        assert!(found.may_be_repeated(&at(STALLED_REOBSERVE_MS), true));
    }

    // proves: B-6
    #[test]
    fn a_known_failure_is_sent_again_only_when_something_changed_or_after_an_hour() {
        let failed = Attempt::next(None, at(0), said());
        assert!(!failed.may_be_repeated(&at(0), true));
        assert!(!failed.may_be_repeated(&at(HOUR - 1), true));
        assert!(failed.may_be_repeated(&at(HOUR), true));
        assert!(failed.may_be_repeated(&Circumstances { generation: Some(4), ..at(1) }, true));
        let with = |lives: &[(u32, (i64, i64))]| Circumstances {
            lives: lives.iter().map(|(n, life)| (build::server(*n), *life)).collect(),
            ..at(1)
        };
        // The same life, told less exactly by a slow answer; and a member that was not asked.
        assert!(!failed.may_be_repeated(&with(&[(1, (-9_000, 5_000)), (2, (-4_500, 100))]), true));
        assert!(!failed.may_be_repeated(&with(&[(1, (0, 900))]), true));
        // Surely another life, and a member that came.
        assert!(!failed.may_be_repeated(&with(&[(1, (5_900, 7_000)), (2, (-5_000, -4_000))]), true));
        assert!(failed.may_be_repeated(&with(&[(1, (5_901, 7_000)), (2, (-5_000, -4_000))]), true));
        assert!(failed.may_be_repeated(&with(&[(3, (-9_000, -8_000))]), true));
    }

    // proves: B-6
    #[test]
    fn an_attempt_without_a_known_end_is_repeated_with_growing_pauses() {
        let mut last: Option<Attempt> = None;
        let mut pauses = Vec::new();
        for _ in 0..14 {
            let attempt = Attempt::next(last.as_ref(), at(0), said());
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
        assert_eq!(Attempt::next(last.as_ref(), other, said()).count, 1);
    }

    // proves: B-6
    #[test]
    fn a_life_is_told_by_uptime_and_the_times_around_the_question() {
        let server = |uptime_s| ServerProbe {
            server_uuid: build::server(1),
            host_name: "h".into(),
            tcp_port: 9000,
            version: "26.9".into(),
            uptime_s,
            view: vec![],
            control_database_engine: None,
            facades: vec![],
            ddl_entry_format_version: None,
            ddl_queue_settings: None,
        };
        let life = |uptime_s, asked, answered| lives(&[server(uptime_s)], asked, answered)[&build::server(1)];
        assert_eq!(life(10, 20_000, 21_500), (9_000, 11_500));
        // Up for longer than the operator's machine.
        assert_eq!(life(100, 20_000, 20_000), (-81_000, -80_000));
    }
}
