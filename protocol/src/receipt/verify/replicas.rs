//! What was seen of the replicas, against what the record says.

use super::Flaws;
use crate::receipt::seen::{SeenReplica, proved, seen_replica, state_of};
use crate::receipt::{Document, Observed};
use crate::strategy::exchange::classify::{Classification, QueueSummary, classify};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use std::collections::BTreeSet;

pub(super) fn check(document: &Document, flaws: &mut Flaws) {
    let account = &document.account;
    let replicas: BTreeSet<&ServerUuid> = account.replicas.iter().map(|m| &m.server_uuid).collect();
    let strangers = document.server_versions.keys().any(|server| !replicas.contains(server));
    flaws.unless(!strangers, "MemberForeign", || {
        "the receipt has a server version for a server that is not one of its replicas".into()
    });
    let classes = document.history.iter().filter_map(|look| look.classification.as_deref());
    let mut all = classes.chain(document.observed.iter().filter_map(|o| o.classification.as_deref()));
    flaws.unless(
        all.all(|class| Classification::EACH.iter().any(|known| known.as_str() == class)),
        "ClassificationUnknown",
        || "the receipt has an unknown classification (F)".into(),
    );
    // J-4: who was looked at may have been a replica then, and who is one now may not.
    let rebound = account.may_have_decided("Rebound");
    let Some(observed) = &document.observed else {
        flaws.unless(account.phase != Phase::Completed || rebound, "IdentitiesMissing", || {
            "the receipt of a completed publication must list the tables of every replica".into()
        });
        return;
    };
    let seen: BTreeSet<&ServerUuid> = observed.replicas.iter().map(|m| &m.server_uuid).collect();
    let complete = (seen == replicas || rebound) && observed.replicas.len() == seen.len();
    flaws.unless(complete && observed.version <= document.record_version, "IdentitiesMissing", || {
        "the receipt does not list the tables of every replica exactly once".into()
    });
    let states: Vec<Option<ReplicaState>> = observed.replicas.iter().map(state_of).collect();
    for (replica, state) in observed.replicas.iter().zip(&states) {
        let fits = state.as_ref().is_some_and(|state| fits(document, replica, state));
        flaws.unless(fits, "IdentityContradicted", || {
            format!("the tables listed for {} do not match its state (F)", replica.server_uuid)
        });
    }
    let states: Vec<ReplicaState> = states.into_iter().flatten().collect();
    if account.phase == Phase::Completed {
        let done = proved(document);
        flaws.unless(states.iter().all(|state| *state == done), "NotPublished", || {
            "COMPLETED needs the new table, and no old table, on every replica (G-5)".into()
        });
    }
    // after a repair, the swap's queue result decides nothing.
    if document.extension.repair.is_none() {
        classification(document, observed, &states, flaws);
    }
}

fn fits(document: &Document, replica: &SeenReplica, state: &ReplicaState) -> bool {
    let account = &document.account;
    let named = match state {
        ReplicaState::Retired(name) => account.dispatches.iter().any(|d| d.to.as_ref() == Some(name)),
        _ => true,
    };
    named && *replica == seen_replica(document, &replica.server_uuid, state)
}

/// F: classified again, where everything that the classifier asks is in the document.
fn classification(document: &Document, observed: &Observed, states: &[ReplicaState], flaws: &mut Flaws) {
    let account = &document.account;
    let result = account.dispatches.last().and_then(|d| d.result.as_ref());
    let (Some(said), Some(result)) = (&observed.classification, result) else { return };
    let drift = observed.cause.as_deref() == Some("InventoryDrift");
    if observed.version != document.record_version || account.phase.is_final() {
        return;
    }
    let states: Vec<&ReplicaState> = states.iter().collect();
    let found = classify(account.phase, &states, QueueSummary::of_receipt(result), drift);
    // G decides further on what it cannot see: health, failed drops, limits.
    let blocked = found == Classification::Cleanup && said == "CleanupBlocked";
    // Releases up to 0.1.5 did not have G-6, and called these states unknown.
    let predates_g6 = found == Classification::Committed
        && said == "OutcomeUnknown"
        && states.iter().all(|state| **state == ReplicaState::Cleaned);
    flaws.unless(found.as_str() == said || blocked || predates_g6, "ClassificationContradicted", || {
        format!(
            "the receipt says {said}, but the replica states and the DDL queue give {} (F)",
            found.as_str()
        )
    });
}
