//! Missing, repeated and impossible steps among the dispatches.

use super::Flaws;
use crate::receipt::Document;
use crate::record::Repair;
use crate::record::account::{Account, Sent};
use crate::types::identity::{Action, ServerUuid};
use crate::types::limits::CLEANUP_EPOCHS_MAX;
use crate::types::phase::Phase;
use std::collections::BTreeSet;

pub(super) fn check(Document { account, extension, .. }: &Document, flaws: &mut Flaws) {
    let (keeps, repair) = (extension.retention.seconds.is_some(), extension.repair.as_deref());
    epochs(account, flaws);
    phase(account, flaws);
    unique(account, keeps, flaws);
    let dropped = account.dispatches.iter().any(|d| d.action == Action::Drop);
    flaws.unless(!(keeps && dropped), "ActionOrder", || {
        "the old table was to be retained, but a DROP is listed (R-5)".into()
    });
    names(account, extension.aside(&account.names), flaws);
    results(account, repair.is_some_and(Repair::is_finished), flaws);
    let uncommitted = account.dispatches.first().is_some_and(|first| first.result.is_none());
    let restored = (extension.partial.as_ref())
        .is_some_and(|partial| partial.reverts || (uncommitted && partial.groups.is_empty()));
    verdicts(account, restored || repair.is_some_and(Repair::is_reverted), flaws);
}

fn epochs(account: &Account, flaws: &mut Flaws) {
    let consecutive = account.dispatches.iter().map(|d| d.epoch).eq(1..=account.epoch);
    flaws.unless(consecutive && account.epoch <= CLEANUP_EPOCHS_MAX + 1, "EpochMissing", || {
        format!("the dispatches are not numbered as consecutive epochs 1 to {} (C, G-4)", account.epoch)
    });
    let publish_first =
        account.dispatches.iter().enumerate().all(|(at, d)| (at == 0) == (d.action == Action::Publish));
    let known = account.dispatches.iter().all(|d| d.action != Action::Bootstrap);
    flaws.unless(publish_first && known, "ActionOrder", || {
        "the swap must be the first dispatch and occur once, with cleanup after it (D, G-3)".into()
    });
}

/// H: the phase must be one that the last dispatch can lead to.
fn phase(account: &Account, flaws: &mut Flaws) {
    let last = account.dispatches.last().map(|d| d.action);
    let fits = match account.phase {
        Phase::Prepared => last.is_none(),
        Phase::Released => account.epoch <= 1,
        Phase::Dispatching | Phase::InProgress | Phase::Committed => account.epoch == 1,
        Phase::RetireDispatching | Phase::RetirePending => last == Some(Action::Retire),
        Phase::DropDispatching | Phase::DropPending => last == Some(Action::Drop),
        Phase::Completed | Phase::Abandoned => last.is_some(),
    };
    flaws.unless(fits, "PhaseContradicted", || {
        format!("phase {} does not match the dispatches (H)", account.phase)
    });
    let bound = account.dispatches.last().is_some_and(|d| d.entry.is_some());
    let pending = matches!(account.phase, Phase::InProgress | Phase::RetirePending | Phase::DropPending);
    flaws.unless(bound || !pending, "EntryMissing", || {
        format!("phase {} needs a DDL entry for its dispatch (D-4)", account.phase)
    });
}

/// A-6, D-4: each dispatch has a token and an entry of its own; G-3: each retire a name of its own.
fn unique(account: &Account, keeps: bool, flaws: &mut Flaws) {
    let dispatches = &account.dispatches;
    let tokens: BTreeSet<_> = dispatches.iter().map(|d| d.token_digest).collect();
    flaws.unless(tokens.len() == dispatches.len(), "TokenRepeated", || {
        "two dispatches share a token (A-6)".into()
    });
    let entries: Vec<_> = dispatches.iter().filter_map(|d| d.entry.as_ref()).map(|b| &b.entry).collect();
    let distinct: BTreeSet<_> = entries.iter().collect();
    flaws.unless(distinct.len() == entries.len(), "EntryRepeated", || {
        "two dispatches have the same DDL entry (D-4)".into()
    });
    let mut retired: Vec<_> = retires(account).filter_map(|d| d.to.as_ref()).collect();
    if keeps {
        // the next RENAME brings the remaining replicas to the same name.
        retired.dedup();
    }
    let distinct: BTreeSet<_> = retired.iter().collect();
    flaws.unless(distinct.len() == retired.len(), "RetiredNameRepeated", || {
        "two epochs use the same retired name (G-3)".into()
    });
}

fn retires(account: &Account) -> impl Iterator<Item = &Sent> {
    account.dispatches.iter().filter(|d| d.action == Action::Retire)
}

/// D-3, G-3: what each statement moves, and where to. The cleanup begins at the name `aside`.
fn names(account: &Account, aside: &str, flaws: &mut Flaws) {
    let names = &account.names;
    let retired_prefix = format!("{}{}", names.target, crate::types::identity::RETIRED_INFIX);
    for (at, sent) in account.dispatches.iter().enumerate() {
        let given = |name: &String| {
            account.dispatches[..at].iter().any(|d| d.action == Action::Retire && d.to.as_ref() == Some(name))
        };
        let fits = match (sent.action, &sent.to) {
            // T-4: the source of partitions may have been renamed since.
            (Action::Publish, Some(to)) if names.is_partial() => {
                names.is_source(&sent.from) && *to == names.target
            }
            (Action::Publish, Some(to)) => sent.from == names.candidate && *to == names.target,
            (Action::Retire, Some(to)) => {
                (sent.from == aside || given(&sent.from)) && to.starts_with(&retired_prefix)
            }
            (Action::Drop, None) => given(&sent.from),
            _ => false,
        };
        flaws.unless(fits, "NameNotGiven", || {
            format!("epoch {} names a table that no earlier step produced (G-3)", sent.epoch)
        });
        let cleans_up = sent.action == Action::Publish || account.predecessor.is_some();
        flaws.unless(cleans_up, "NothingToClean", || {
            format!("epoch {} cleans up although nothing was replaced (G)", sent.epoch)
        });
    }
}

/// D-6, G-1, G-3: a step is taken only over the stored result of the one before it.
fn results(account: &Account, repaired: bool, flaws: &mut Flaws) {
    let rebound = account.may_have_decided("Rebound");
    let replicas: BTreeSet<&ServerUuid> = account.replicas.iter().map(|m| &m.server_uuid).collect();
    for sent in &account.dispatches {
        let Some(result) = &sent.result else { continue };
        // T-3: REPLACE PARTITION goes to single replicas.
        let is_local = sent.action == Action::Publish && account.names.is_partial();
        flaws.unless(sent.entry.is_some() || is_local, "ResultWithoutEntry", || {
            format!("epoch {} has a result but no DDL entry (D-4)", sent.epoch)
        });
        let complete = match result.folded {
            Some(_) => result.codes.is_empty() && sent.action != Action::Publish,
            None => rebound || result.codes.keys().collect::<BTreeSet<_>>() == replicas,
        };
        flaws.unless(
            complete && (result.folded.is_some() || !result.codes.is_empty()),
            "ResultIncomplete",
            || format!("the result of epoch {} does not cover every replica (E-1, D-6)", sent.epoch),
        );
    }
    let published = repaired || account.dispatches.first().is_some_and(|d| d.result.is_some());
    let needs = account.epoch > 1
        || account.phase == Phase::Committed
        || (account.phase == Phase::Completed && !account.may_have_decided("Committed"));
    flaws.unless(published || !needs, "ResultMissing", || {
        "the publication was cleaned up or completed without a stored result of the swap (G-1)".into()
    });
    for dropped in account.dispatches.iter().filter(|d| d.action == Action::Drop) {
        let unaccounted =
            retires(account).any(|d| d.to.as_ref() == Some(&dropped.from) && d.result.is_none());
        flaws.unless(!unaccounted, "ResultMissing", || {
            format!("epoch {} drops a table whose RENAME has no stored result (G-3)", dropped.epoch)
        });
    }
}

/// J: an end by a person needs the person's verdict, or the revert that one ordered.
fn verdicts(account: &Account, reverted: bool, flaws: &mut Flaws) {
    let known = ["Committed", "NotApplied", "NameCleared", "Rebound", "Rebaselined", "Finish", "Revert"];
    let all_known = account.verdicts.iter().all(|v| known.contains(&v.decision.as_str()));
    flaws.unless(all_known, "VerdictUnknown", || "a verdict has an unknown decision (J)".into());
    let abandoned = account.phase == Phase::Abandoned && !reverted;
    flaws.unless(!abandoned || account.may_have_decided("NotApplied"), "VerdictMissing", || {
        "phase ABANDONED needs a NotApplied verdict (J-2)".into()
    });
    let contradicted = (account.decided("Committed") && account.phase != Phase::Completed)
        || (account.decided("NotApplied") && !matches!(account.phase, Phase::Abandoned | Phase::Released));
    // S-2: a set ends the record only after its second decision.
    flaws.unless(!contradicted || !account.phase.is_final(), "VerdictContradicted", || {
        format!("phase {} does not match the verdict (J-2)", account.phase)
    });
    let cleared = account.dispatches.iter().any(|d| d.cleared);
    flaws.unless(!cleared || account.may_have_decided("NameCleared"), "VerdictMissing", || {
        "a cleared fence needs a NameCleared verdict (J-3)".into()
    });
    let others = account.dispatches.iter().any(|d| d.hosts.is_some());
    flaws.unless(!others || account.may_have_decided("Rebound"), "VerdictMissing", || {
        "a dispatch to hosts outside the inventory needs a Rebound verdict (J-4)".into()
    });
}
