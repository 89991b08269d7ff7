//! Orders that the transition table does not have, and times that cannot follow each other.

use super::Flaws;
use crate::receipt::{Document, Look};
use crate::types::identity::Action;
use crate::types::phase::{Actor, Phase, edge};
use std::collections::BTreeSet;

/// Clocks of two operators may differ; more than this is no clock.
const CLOCK_SKEW_MS_MAX: u64 = 300_000;

pub(super) fn check(document: &Document, flaws: &mut Flaws) {
    times(document, flaws);
    let Some(last) = document.history.last() else {
        flaws.unless(false, "HistoryMissing", || "the receipt has no history".into());
        return;
    };
    let ends_here = last.version == document.record_version && last.phase == document.account.phase;
    flaws.unless(ends_here, "HistoryMissing", || {
        format!(
            "the history ends at version {}, but the Keeper record is at version {}",
            last.version, document.record_version
        )
    });
    let pairs = || document.history.iter().zip(document.history.iter().skip(1));
    // H-3: the history tells of every attempt, the account only of the last one's verdicts.
    let earlier = 0..pairs().rposition(|(from, to)| may_begin_again(from, to)).unwrap_or(0);
    for (at, (from, to)) in pairs().enumerate() {
        // a set's verdict may be noted in another record. T-4: a withdrawal has none.
        let decided = earlier.contains(&at)
            || !document.account.verdicts.is_empty()
            || document.extension.repair.as_ref().is_some_and(|repair| repair.is_reverted())
            || (to.phase == Phase::Abandoned
                && document.extension.partial.as_ref().is_some_and(|it| it.groups.is_empty()));
        let in_set = document.extension.set.is_some() && can_follow_in_set(from, to);
        flaws.unless(in_set || can_follow(decided, from, to), "ImpossibleOrder", || {
            format!(
                "{} (version {}) cannot follow {} (version {}) (H)",
                to.phase, to.version, from.phase, from.version
            )
        });
    }
    every_dispatch_is_listed(document, flaws);
}

/// H-3: whether RELEASED -> PREPARED may lie between the two, seen or not.
fn may_begin_again(from: &Look, to: &Look) -> bool {
    let steps = match from.phase {
        Phase::Released => 1,
        Phase::Prepared | Phase::Dispatching => 2,
        _ => return false,
    };
    let again = Look { version: from.version.saturating_add(steps), phase: Phase::Prepared, ..from.clone() };
    can_follow(true, &again, to)
}

/// S-2: the commit writes PREPARED again, and so does taking back a statement that was not sent.
fn can_follow_in_set(from: &Look, to: &Look) -> bool {
    let again = Look { version: from.version.saturating_add(1), phase: Phase::Prepared, ..from.clone() };
    matches!(from.phase, Phase::Prepared | Phase::Dispatching) && can_follow(true, &again, to)
}

/// H: whether the table leads from one version to the other in as many steps as there are versions between.
/// `decided`: a verdict may be among them.
fn can_follow(decided: bool, from: &Look, to: &Look) -> bool {
    let Some(steps) = to.version.checked_sub(from.version) else { return false };
    if steps == 0 {
        return from.phase == to.phase;
    }
    let mut reached = BTreeSet::from([from.phase]);
    // As many steps as there are phases reach whatever can be reached.
    for _ in 0..steps.min(Phase::ALL.len() as u64) {
        let next: Vec<Phase> = Phase::ALL
            .into_iter()
            .filter(|to| reached.iter().any(|from| is_step(decided, *from, *to)))
            .collect();
        if steps == 1 {
            reached.clear();
        }
        reached.extend(next);
    }
    reached.contains(&to.phase)
}

fn is_step(decided: bool, from: Phase, to: Phase) -> bool {
    let by_verdict = decided && edge(Actor::Verdict, from, to).is_some();
    // H-3: the same operation again. PREPARED over anything else is another operation's.
    let again = from == Phase::Released && edge(Actor::Taker, from, to).is_some();
    edge(Actor::Own, from, to).is_some() || by_verdict || again
}

/// A version that dispatched something is accounted for by a dispatch of that kind.
fn every_dispatch_is_listed(document: &Document, flaws: &mut Flaws) {
    let kinds = [
        (Action::Publish, [Phase::Dispatching, Phase::InProgress]),
        (Action::Retire, [Phase::RetireDispatching, Phase::RetirePending]),
        (Action::Drop, [Phase::DropDispatching, Phase::DropPending]),
    ];
    // What was dispatched before a release was another attempt's; a later PREPARED shows a release that nobody saw.
    let unsent = |look: &Look| matches!(look.phase, Phase::Released | Phase::Prepared);
    let present = document.history.iter().rposition(unsent).unwrap_or(0);
    for (action, phases) in kinds {
        let seen = document.history[present..].iter().find(|look| phases.contains(&look.phase));
        let listed = document.account.dispatches.iter().any(|d| d.action == action);
        flaws.unless(seen.is_none() || listed, "StepMissing", || {
            let phase = seen.map(|look| look.phase.as_str()).unwrap_or_default();
            format!("the history has {phase}, and no {} is listed", action.as_str())
        });
    }
}

fn times(document: &Document, flaws: &mut Flaws) {
    let account = &document.account;
    let dispatched = account.dispatches.iter().map(|d| d.at_ms);
    let record: Vec<u64> =
        std::iter::once(account.prepared_ms).chain(dispatched).chain([account.updated_ms]).collect();
    let decided: Vec<u64> = account.verdicts.iter().map(|v| v.at_ms).collect();
    let in_order =
        |times: &[u64]| times.windows(2).all(|pair| pair[0] <= pair[1].saturating_add(CLOCK_SKEW_MS_MAX));
    // Looks have no such order: one who lags looks at a version long after the next one was written.
    flaws.unless(in_order(&record) && in_order(&decided), "TimeOrder", || {
        "a later step is dated more than five minutes before an earlier one".into()
    });
}
