//! F-3, api: how a pass ends that something stands against, and when is looked again. Pure.

use crate::authority::Now;
use crate::driver::publication::{BACKOFF_DOUBLINGS_MAX, BACKOFF_FIRST_MS, End, Memory, Requeue};
use crate::observation::inventory::Replica;
use crate::record::repair::is_fresh_name;
use crate::record::{Dispatch, Record};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::canonical::Canonical;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Action, Random, ServerUuid};
use crate::types::limits::{CLEANUP_EPOCHS_MAX, RETIRE_AGAIN_MS, STALLED_REOBSERVE_MS, UNOBSERVED_GRACE_MS};
use crate::types::rule::Rule;
use crate::types::server_error::error_names;
use std::collections::BTreeMap;

/// After this long without a write, a candidate with the wrong number of rows is `Blocked`. It is looked at as often as before.
const IDLE_CANDIDATE_MS: u64 = 60_000;

/// Ends a pass that these findings stand against.
///
/// What may pass by itself is waited for with bounded backoff. What somebody must change is looked at again every
/// [`STALLED_REOBSERVE_MS`], and sooner when a watched object changes. In between is the way to the evidence (rights,
/// passwords, endpoints): it blocks, but nobody tells when it is mended, so the pauses grow with the time it has lasted.
pub fn troubled(memory: &mut Memory, findings: &[Finding], now: Now, random: &Random) -> (End, Requeue) {
    let unreachable = findings.iter().any(is_silence);
    let blocking = || findings.iter().filter(|f| f.severity == Severity::Block);
    if !unreachable && !blocking().any(is_about_the_way) {
        // Other reasons to wait are not the beginning of an outage.
        memory.trouble_since = None;
    }
    let since = *memory.trouble_since.get_or_insert(now.boot_ms);
    let lasted = now.boot_ms.saturating_sub(since);
    let again = memory.backoff(BACKOFF_DOUBLINGS_MAX, random);
    let is_idle = memory.miscounted_for(findings, now) > IDLE_CANDIDATE_MS;
    if blocking().next().is_none() {
        let over = is_idle || (unreachable && lasted > UNOBSERVED_GRACE_MS);
        return (if over { End::Stalled } else { End::Waiting }, Requeue::AfterMs(again));
    }
    let pause = if blocking().all(is_about_the_way) { again.max(lasted) } else { STALLED_REOBSERVE_MS };
    (End::Stalled, Requeue::AfterMs(pause.min(STALLED_REOBSERVE_MS)))
}

/// G-4: the rest of the pause after a cleanup statement that left the old table in place on some replica, `waited_ms` after
/// its result was stored. The cause may take minutes to pass, and there are only eight epochs.
pub(crate) fn cleanup_pause(
    record: &Record,
    states: &BTreeMap<ServerUuid, ReplicaState>,
    waited_ms: u64,
) -> Option<(Finding, Requeue)> {
    let Dispatch { action, from, receipt: Some(receipt), .. } = record.last_dispatch()? else { return None };
    let done = match action {
        Action::Retire => "renamed",
        Action::Drop => "dropped",
        Action::Publish | Action::Bootstrap => return None,
    };
    let (names, replicas) = (&record.payload.names, &record.payload.inventory.replicas);
    let bears = |replica: &&Replica| match states.get(&replica.server_uuid) {
        Some(ReplicaState::Committed) => *from == names.candidate || is_fresh_name(&names.target, from),
        Some(ReplicaState::Retired(name)) => name == from,
        _ => false,
    };
    let code = |replica: &Replica| receipt.codes.get(&replica.server_uuid).copied().unwrap_or_default();
    let failed: Vec<String> = replicas
        .iter()
        .filter(bears)
        .map(|m| format!("{} (code {})", record.payload.inventory.name_of(m), code(m)))
        .collect();
    let sent = record.payload.dispatches.iter().filter(|d| d.action != Action::Publish).count() as u64;
    if failed.is_empty() || sent >= CLEANUP_EPOCHS_MAX {
        return None;
    }
    let pause = RETIRE_AGAIN_MS << (sent - 1);
    let legend = error_names(replicas.iter().filter(bears).map(code));
    let legend: String = legend.map(|name| format!("; {name}")).collect();
    let message = format!(
        "the old table was not {done} on {}; statement {} of {CLEANUP_EPOCHS_MAX} follows in {} s{legend}",
        failed.join(", "),
        sent + 1,
        pause / 1_000,
    );
    let rest = Requeue::AfterMs(pause.saturating_sub(waited_ms).max(BACKOFF_FIRST_MS));
    (waited_ms < pause).then(|| (Rule::G4.waits(ErrorCode::CleanupBlocked, message), rest))
}

/// A replica gives no answer, has none from Keeper, or cannot read the DDL queue.
fn is_silence(finding: &Finding) -> bool {
    finding.code == ErrorCode::EndpointUnavailable
        || (finding.code == ErrorCode::AuthorityUnavailable && finding.is_about(Rule::B5))
        || finding.is_about(Rule::N7)
}

/// Nothing is known of the tables: the servers could not be asked.
pub(crate) fn is_about_the_way(finding: &Finding) -> bool {
    matches!(
        finding.code,
        ErrorCode::EndpointUnavailable
            | ErrorCode::AccessDenied
            | ErrorCode::CredentialsInvalid
            | ErrorCode::ReferenceNotFound
            | ErrorCode::ReferenceDenied
            | ErrorCode::AuthorityUnavailable
            | ErrorCode::IncompleteInventory
    )
}

impl Memory {
    /// B-8: how long the candidate has had the same wrong row counts, with no writer and no replica behind. Those have findings of
    /// their own, and each message has its count.
    fn miscounted_for(&mut self, findings: &[Finding], now: Now) -> u64 {
        if findings.is_empty() || findings.iter().any(|it| it.code != ErrorCode::RowCountMismatch) {
            self.miscounted = None;
            return 0;
        }
        let counts =
            findings.iter().fold(Canonical::new("miscounted"), |all, it| all.text(&it.message)).digest();
        let since =
            self.miscounted.filter(|(seen, _)| *seen == counts).map_or(now.boot_ms, |(_, since)| since);
        self.miscounted = Some((counts, since));
        now.boot_ms.saturating_sub(since)
    }

    /// F-3: bounded exponential backoff with jitter.
    pub(crate) fn backoff(&mut self, doublings_max: u32, random: &Random) -> u64 {
        let step = BACKOFF_FIRST_MS << self.attempt.min(doublings_max);
        self.attempt = self.attempt.saturating_add(1);
        step + u64::from(random.0[31]) * step / 4 / 255
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(boot_ms: u64) -> Now {
        Now { boot_ms, wall_ms: boot_ms }
    }

    /// End and pause of each look at a trouble that stays, until this much time has gone.
    fn looks(finding: &Finding, until_ms: u64) -> Vec<(End, u64)> {
        let (mut memory, mut now, mut seen) = (Memory::default(), 1_000, Vec::new());
        while now < until_ms {
            let findings = std::slice::from_ref(finding);
            let (end, requeue) = troubled(&mut memory, findings, at(now), &Random([0; 32]));
            let Requeue::AfterMs(ms) = requeue else { panic!("{requeue:?}") };
            seen.push((end, ms));
            now += ms;
        }
        seen
    }

    // proves: F-3
    #[test]
    fn what_somebody_must_change_is_looked_at_every_ten_minutes() {
        for code in [
            ErrorCode::CandidateInvalid,
            ErrorCode::CandidateNameSpent,
            ErrorCode::SpecInvalid,
            ErrorCode::AuthorityMalformed,
        ] {
            let seen = looks(&Rule::B7.blocks(code, "x"), 3_600_000);
            assert_eq!(seen, [(End::Stalled, 600_000); 6], "{code:?}");
        }
    }

    // proves: F-3
    #[test]
    fn what_may_pass_is_waited_for_with_bounded_backoff() {
        let seen = looks(&Rule::B8.waits(ErrorCode::CandidateNotConverged, "x"), 3_600_000);
        assert!(seen.iter().all(|(end, ms)| *end == End::Waiting && (250..=32_000).contains(ms)), "{seen:?}");
        assert_eq!(seen.last().map(|(_, ms)| *ms), Some(32_000));
        let unreachable = looks(&Rule::B2.waits(ErrorCode::EndpointUnavailable, "x"), 3_600_000);
        let over = Some(&(End::Stalled, 32_000));
        assert_eq!(unreachable.last(), over, "its grace is over, and it may come back");
        let keeper_away = looks(&Rule::B5.waits(ErrorCode::AuthorityUnavailable, "x"), 3_600_000);
        assert_eq!((keeper_away[0].0, keeper_away.last()), (End::Waiting, over));
        let being_created = looks(&Rule::B6.waits(ErrorCode::AuthorityUnavailable, "x"), 3_600_000);
        assert!(being_created.iter().all(|(end, _)| *end == End::Waiting));
    }

    // proves: F-3
    #[test]
    fn a_member_that_is_away_has_its_whole_grace() {
        let mut memory = Memory::default();
        let away = [Rule::B2.waits(ErrorCode::EndpointUnavailable, "x")];
        let mut look = |ms: u64| troubled(&mut memory, &away, at(ms), &Random([0; 32])).0;
        let ends = [look(1), look(1 + UNOBSERVED_GRACE_MS), look(2 + UNOBSERVED_GRACE_MS)];
        assert_eq!(ends, [End::Waiting, End::Waiting, End::Stalled]);
    }

    // proves: B-8
    #[test]
    fn a_wrong_count_blocks_once_nobody_has_written_for_a_minute() {
        let counted =
            |rows: u32| Rule::B8.waits(ErrorCode::RowCountMismatch, format!("rows: {rows} counted"));
        let writer = Rule::N2.waits(ErrorCode::CandidateNotConverged, "still being written");
        let mut memory = Memory::default();
        for (seconds, findings, end) in [
            (0, vec![counted(10)], End::Waiting),
            (61, vec![counted(20)], End::Waiting),
            (122, vec![writer, counted(20)], End::Waiting),
            (123, vec![counted(20)], End::Waiting),
            (183, vec![counted(20)], End::Waiting),
            (184, vec![counted(20)], End::Stalled),
            (185, vec![counted(21)], End::Waiting),
        ] {
            assert_eq!(
                troubled(&mut memory, &findings, at(seconds * 1_000), &Random([0; 32])).0,
                end,
                "{seconds}"
            );
        }
        assert_eq!(
            looks(&counted(20), 3_600_000).last(),
            Some(&(End::Stalled, 32_000)),
            "the rows may still come"
        );
    }

    // proves: F-3
    #[test]
    fn jitter_is_up_to_a_quarter() {
        let first = |random: u8| Memory::default().backoff(BACKOFF_DOUBLINGS_MAX, &Random([random; 32]));
        assert_eq!([0, 102, 204, 255].map(first), [250, 275, 300, 312]);
    }

    // proves: F-3
    #[test]
    fn refused_credentials_are_tried_again_soon_and_ever_more_rarely() {
        let seen = looks(&Rule::B2.blocks(ErrorCode::AccessDenied, "x"), 36_000_000);
        assert!(seen.iter().all(|(end, _)| *end == End::Stalled));
        let (mut lasted, mut soon) = (0, 0);
        for (_, ms) in &seen {
            // A rotation costs at most as long again as it took, or the backoff of waiting.
            assert!(*ms <= u64::max(lasted, 32_000) && *ms <= 600_000, "{ms} after {lasted}");
            soon += u32::from(lasted < 60_000);
            lasted += ms;
        }
        assert!(soon >= 7 && seen.last() == Some(&(End::Stalled, 600_000)), "{seen:?}");
    }

    // proves: F-3
    #[test]
    fn one_reason_that_somebody_must_change_outweighs_those_that_pass() {
        let both = [
            Rule::B7.blocks(ErrorCode::TargetInvalid, "x"),
            Rule::B2.waits(ErrorCode::EndpointUnavailable, "y"),
        ];
        let seen = troubled(&mut Memory::default(), &both, at(5), &Random([0; 32]));
        assert_eq!(seen, (End::Stalled, Requeue::AfterMs(STALLED_REOBSERVE_MS)));
    }
}
