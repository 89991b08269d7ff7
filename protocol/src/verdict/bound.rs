//! J-4, J-5: what a verdict changes of what an operation is bound to. Its phase stays.

use super::{Afresh, complete, refuse};
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Member};
use crate::observation::members::MembersAnswer;
use crate::record::Record;
use crate::strategy::exchange::replica::{MemberState, observe};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// J-4: whether the members as they are now are exactly the inventory that the verdict names.
///
/// # Errors
/// The finding that stands against it.
pub fn named_inventory(wanted: &Digest, now: &Result<Inventory, Finding>) -> Result<Inventory, Finding> {
    match now {
        // Not the verdict's fault, and a refusal is final: it waits until the members can be read and agree.
        Err(finding) => {
            let message = format!("the operator cannot determine the set of replicas: {}", finding.message);
            Err(Rule::J4.waits(finding.code, message))
        }
        Ok(inventory) if inventory.digest() != *wanted => {
            let found = inventory.digest();
            Err(refuse(
                Rule::J4,
                format!(
                    "the inventory digest is now {found}, not the one in the verdict; run `inspect` again"
                ),
            ))
        }
        Ok(inventory) => Ok(inventory.clone()),
    }
}

/// J-4: replaces the inventory and what follows from it, nothing else.
pub(super) fn rebound(afresh: &Afresh, wanted: &Digest) -> Result<Record, Finding> {
    let record = &afresh.slot.record;
    let inventory = named_inventory(wanted, &afresh.inventory)?;
    if inventory == record.payload.inventory {
        return Err(refuse(Rule::J4, "the Keeper record already has this set of replicas"));
    }
    let mut next = record.clone();
    keep_host_sets(&mut next, &inventory);
    next.payload.inventory_digest = inventory.digest();
    next.payload.inventory = inventory;
    no_member_is_unclear(afresh, &next)?;
    let host_bytes: usize = next
        .payload
        .dispatches
        .iter()
        .flat_map(|d| d.hosts.iter().flatten())
        .map(|host| host.len() + 3)
        .sum();
    if next.worst_case_bytes() + host_bytes > next.bytes_max() {
        return Err(refuse(
            Rule::C9,
            "with this set of replicas the Keeper record could exceed its size limit",
        ));
    }
    Ok(next)
}

/// An entry without a receipt is judged by the hosts that it was sent to.
fn keep_host_sets(next: &mut Record, inventory: &Inventory) {
    let hosts = |inventory: &Inventory| -> Vec<String> {
        let mut hosts: Vec<String> = inventory.members.iter().map(Member::endpoint).collect();
        hosts.sort();
        hosts
    };
    let before = hosts(&next.payload.inventory);
    if before == hosts(inventory) {
        return;
    }
    for dispatch in next.payload.dispatches.iter_mut().filter(|d| d.receipt.is_none() && d.hosts.is_none()) {
        dispatch.hosts = Some(before.clone());
    }
}

/// No member of the new inventory may be UNKNOWN or UNOBSERVED. A final operation says nothing about tables any more; and how
/// they are printed is for J-5, which needs the new inventory first.
fn no_member_is_unclear(afresh: &Afresh, next: &Record) -> Result<(), Finding> {
    let printed = as_printed(next, &afresh.members);
    let (states, drift) = observe(printed.as_ref().unwrap_or(next), &afresh.members);
    if let Some(drift) = drift {
        return Err(refuse(Rule::J4, drift.0));
    }
    for member in &next.payload.inventory.members {
        match states.get(&member.server_uuid) {
            None | Some(MemberState::Unobserved) => {
                let message = format!("{} does not respond; Rebound needs every replica", member.name());
                return Err(Rule::J4.waits(ErrorCode::VerdictStale, message));
            }
            Some(MemberState::Unknown(mismatch)) if !next.phase.is_final() => {
                if let Err(differently) = printed {
                    return Err(differently);
                }
                let message = format!(
                    "{} has the wrong table under {} ({:?}); first restore this publication's tables on that replica",
                    member.name(),
                    mismatch.name,
                    mismatch.found
                );
                return Err(refuse(Rule::J4, message));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// J-5.
pub(super) fn rebaselined(afresh: &Afresh) -> Result<Record, Finding> {
    complete(afresh)?;
    let record = &afresh.slot.record;
    let next = as_printed(record, &afresh.members)?;
    let states = observe(&next, &afresh.members).0;
    if next == *record || states.values().any(|s| matches!(s, MemberState::Unknown(_))) {
        return Err(refuse(
            Rule::J5,
            "the tables differ from the Keeper record in more than how their definition is printed",
        ));
    }
    Ok(next)
}

/// The record with the digests that the same tables have now.
fn as_printed(record: &Record, members: &MembersAnswer) -> Result<Record, Finding> {
    let mut next = record.clone();
    let payload = &mut next.payload;
    for recorded in std::iter::once(&mut payload.desired).chain(&mut payload.predecessor) {
        let identities =
            members.members.iter().flat_map(|m| m.tables.values()).filter_map(TableFact::identity);
        let mut same: Vec<&GenerationIdentity> =
            identities.filter(|found| found.same_table(recorded)).collect();
        same.sort();
        same.dedup();
        match same.as_slice() {
            [] => {}
            [one] => *recorded = (*one).clone(),
            _ => {
                return Err(refuse(
                    Rule::J5,
                    "replicas print the same table definition differently; upgrade them to the same version first",
                ));
            }
        }
    }
    Ok(next)
}
