//! A receipt against the cluster as it is: what Keeper says of the operation, and what the replicas serve.

use super::{Document, Flaw};
use crate::observation::generation::TableFact;
use crate::observation::inventory::Inventory;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Ending, Recent, StoredRecord};
use crate::types::limits::RECENT_OPERATIONS_MAX;
use crate::types::phase::Phase;

/// What was found.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Live {
    /// Keeper says something else: the receipt is not of this cluster, or was changed.
    pub contradicted: Vec<Flaw>,
    /// The receipt holds, and the cluster has gone on since.
    pub drifted: Vec<Flaw>,
}

/// Compares with the record of the receipt's target, which is none if Keeper lacks it.
pub fn compare(document: &Document, stored: Option<&StoredRecord>, replicas: &ReplicasAnswer) -> Live {
    let mut live = Live::default();
    match stored {
        None => live.contradicted.push(Flaw::new("RecordMissing", "Keeper has no record of this target")),
        Some(stored) if stored.record.operation == document.account.operation => {
            own(document, stored, &mut live);
        }
        Some(stored) => listed(document, stored, &mut live),
    }
    if document.account.phase == Phase::Completed {
        served(document, stored, replicas, &mut live);
    }
    live
}

/// The operation still holds the record.
fn own(document: &Document, stored: &StoredRecord, live: &mut Live) {
    let told = document.record_version;
    if stored.version > told {
        let message = format!(
            "the Keeper record is at version {}, but the receipt describes version {told}",
            stored.version
        );
        live.drifted.push(Flaw::new("RecordMovedOn", message));
    } else if stored.record.account_digest() != document.account_digest {
        let message = format!("version {} of the Keeper record does not match the receipt", stored.version);
        live.contradicted.push(Flaw::new("RecordDiffers", message));
    } else if stored.version < told {
        live.drifted.push(restored());
    }
}

/// Versions start again when the control table is restored from a backup (C-15).
fn restored() -> Flaw {
    let message = "the Keeper record confirms the receipt, except that its version is lower, as after a restore of the control table";
    Flaw::new("RecordRestored", message)
}

/// Another operation holds the record, which lists the last ones.
fn listed(document: &Document, stored: &StoredRecord, live: &mut Live) {
    let recent = &stored.record.payload.recent;
    let operation = document.account.operation;
    let Some(at) = recent.iter().rposition(|r| r.operation == operation) else {
        let message = "another operation holds the Keeper record, and its history does not list this one";
        let flaw = Flaw::new("NotListed", message);
        // A full list may have lost it.
        let full = recent.len() >= RECENT_OPERATIONS_MAX;
        if full { &mut live.drifted } else { &mut live.contradicted }.push(flaw);
        return;
    };
    let own = &recent[at];
    if own.final_version > document.record_version {
        let message = format!("the operation ended at version {}, after this receipt", own.final_version);
        live.drifted.push(Flaw::new("RecordMovedOn", message));
    } else if !is_of(document, own) {
        let message = "the Keeper record's history of this operation does not match the receipt";
        live.contradicted.push(Flaw::new("RecordDiffers", message));
    } else if own.final_version < document.record_version {
        live.drifted.push(restored());
    }
    let later = recent[at + 1..].iter().rfind(|r| r.ending == Ending::Completed);
    let ended = stored.record.phase == Phase::Completed && !stored.record.is_move();
    if let Some(operation) = if ended { Some(stored.record.operation) } else { later.map(|r| r.operation) } {
        let message = format!("operation {} has published to this target since", operation.short());
        live.drifted.push(Flaw::new("Superseded", message));
    }
}

fn is_of(document: &Document, recent: &Recent) -> bool {
    let account = &document.account;
    let ending = match account.phase {
        Phase::Completed => Ending::Completed,
        Phase::Abandoned => Ending::Abandoned,
        _ => Ending::Released,
    };
    account.phase.is_final()
        && recent.ending == ending
        && recent.desired == account.desired.digest()
        && recent.candidate
            == *account.dispatches.first().map_or(&account.names.candidate, |first| &first.from)
        && recent.receipt.is_none_or(|digest| digest == document.account_digest)
}

/// H-2: every replica of the receipt still serves what was published.
fn served(document: &Document, stored: Option<&StoredRecord>, replicas: &ReplicasAnswer, live: &mut Live) {
    let account = &document.account;
    let inventory = Inventory { cluster: account.names.cluster.clone(), replicas: account.replicas.clone() };
    // V-4: a later placement may have taken the table from some of them.
    let placement = stored.and_then(|stored| stored.record.extension.placement.as_ref());
    let former = placement.map(|placement| placement.others_in(&inventory)).unwrap_or_default();
    for replica in &former.holders(&inventory).replicas {
        let desired = document.tables_of(&replica.server_uuid).desired;
        let answers = replicas.replicas.iter().find(|answer| answer.server_uuid == replica.server_uuid);
        let fact = answers.and_then(|answer| answer.tables.get(&account.names.target));
        let found = match fact {
            Some(fact) if fact.identity() == Some(&desired) => continue,
            None => ("MemberSilent", "does not respond".to_owned()),
            Some(TableFact::Absent) => ("IdentityDrift", "has no such table".to_owned()),
            Some(TableFact::Other(_)) => {
                ("IdentityDrift", "has a target that is not a MergeTree table".to_owned())
            }
            Some(TableFact::Generation { identity, .. }) if identity.same_table(&desired) => {
                ("DefinitionDrift", "has this table with a different definition".to_owned())
            }
            Some(TableFact::Generation { identity, .. }) => {
                ("IdentityDrift", format!("has the table {}", identity.uuid))
            }
        };
        live.drifted.push(Flaw::new(found.0, format!("{} {}", inventory.name_of(replica), found.1)));
    }
}
