//! Q: the steps of a repair, and what they allow.

use super::Flaws;
use crate::receipt::Document;
use crate::record::{Direction, Orderer, Repair};
use crate::types::phase::Phase;

pub(super) fn check(document: &Document, flaws: &mut Flaws) {
    let account = &document.account;
    let last_order = account.verdicts.iter().rev().find_map(|note| Direction::parse(&note.decision));
    let Some(repair) = document.extension.repair.as_deref() else {
        // S-4: a reverted set only releases a table that has sent nothing.
        let unsent = document.extension.set.is_some() && account.phase == Phase::Released;
        let restored = document.extension.partial.as_ref().is_some_and(|partial| partial.reverts);
        flaws.unless(last_order.is_none() || unsent || restored, "RepairMissing", || {
            "a verdict ordered a repair, but none is listed (Q-1)".into()
        });
        return;
    };
    let fault = repair.fault(&account.names, account.predecessor.is_some(), account.phase, account.epoch);
    flaws.unless(fault.is_none(), "RepairImpossible", || format!("{} (Q-3)", fault.unwrap_or_default()));
    let word = repair.direction.as_str();
    let ordered = match repair.ordered_by {
        Orderer::Operator => repair.direction == Direction::Finish && last_order.is_none(),
        Orderer::Verdict => last_order.map_or(account.may_have_decided(word), |it| it == repair.direction),
        Orderer::Set => repair.direction == Direction::Revert,
    };
    flaws.unless(ordered, "VerdictMissing", || format!("no verdict ordered the repair to {word} (Q-1)"));
    let proved = repair.is_finished() || account.may_have_decided("Committed");
    flaws.unless(proved || account.phase != Phase::Completed, "RepairImpossible", || {
        "the operation completed although its repair was not proved (Q-3)".into()
    });
    flaws.unless(
        on_replicas(document, repair) || account.may_have_decided("Rebound"),
        "MemberForeign",
        || "a repair step names a replica that is not one of the operation's".into(),
    );
}

fn on_replicas(document: &Document, repair: &Repair) -> bool {
    let is_known =
        |place: &(u32, u32)| document.account.replicas.iter().any(|m| (m.shard, m.number) == *place);
    repair.steps.iter().flat_map(|step| &step.replicas).all(is_known)
}
