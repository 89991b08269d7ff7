//! J-4, J-5: what a verdict changes of what an operation is bound to. Its phase stays.

use super::{Inspection, complete, refuse};
use crate::admission::placed::shard_without_holder;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::queue::QueueRow;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, ReplicaTables};
use crate::strategy::exchange::replica::{ReplicaState, observe};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::limits::RECORD_V2_BYTES_MAX;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// J-4: whether the replicas as they are now are exactly the inventory that the verdict names.
pub fn named_inventory(wanted: &Digest, now: &Result<Inventory, Finding>) -> Result<Inventory, Finding> {
    match now {
        // Not the verdict's fault, and a refusal is final: it waits until the replicas can be read and agree.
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
pub(super) fn rebound(afresh: &Inspection, wanted: &Digest) -> Result<Record, Finding> {
    let record = &afresh.stored.record;
    let inventory = named_inventory(wanted, &afresh.inventory)?;
    if inventory == record.cluster() {
        return Err(refuse(Rule::J4, "the Keeper record already has this set of replicas"));
    }
    let (inventory, narrowed) = holders_only(inventory, afresh)?;
    let afresh = &narrowed;
    let mut next = afresh.stored.record.clone();
    keep_host_sets(&mut next, &inventory, afresh.rows.as_deref().unwrap_or_default());
    let by_replica =
        inventory.replicas.iter().map(|replica| inherited(afresh, &inventory, replica)).collect();
    next.rebind(inventory, by_replica);
    no_replica_is_unclear(afresh, &next)?;
    let host_bytes: usize = next
        .payload
        .dispatches
        .iter()
        .flat_map(|d| d.hosts.iter().flatten())
        .map(|host| host.len() + 3)
        .sum();
    if next.worst_case_bytes() + host_bytes > RECORD_V2_BYTES_MAX {
        return Err(refuse(
            Rule::C9,
            "with this set of replicas the Keeper record could exceed its size limit",
        ));
    }
    Ok(next)
}

/// V-4: a publication of a placed table stays bound to the holders. Every new replica that replaces none is one of the others.
fn holders_only(cluster: Inventory, afresh: &Inspection) -> Result<(Inventory, Inspection), Finding> {
    let (record, mut afresh) = (&afresh.stored.record, afresh.clone());
    let extension = &mut afresh.stored.record.extension;
    let Some(placement) = extension.placement.as_ref().filter(|_| !record.is_move()) else {
        return Ok((cluster, afresh));
    };
    extension.others = placement.others_in(&cluster);
    extension.others.narrow(&mut afresh.replicas);
    let holders = extension.others.holders(&cluster);
    match shard_without_holder(&record.payload.names.target, &cluster, &holders) {
        Some(bare) => {
            Err(refuse(Rule::V4, format!("{}; apply Rebound without naming this table", bare.message)))
        }
        None => Ok((holders, afresh)),
    }
}

/// P-3: a server that stays keeps its tables. A new one is bound to those of a former replica of its shard: the one whose tables
/// it has, or else the first. It is never bound to an old table that the record does not know.
fn inherited(afresh: &Inspection, now: &Inventory, replica: &Replica) -> ReplicaTables {
    let payload = &afresh.stored.record.payload;
    let of = |replica: &Replica| afresh.stored.record.tables_of(&replica.server_uuid);
    if payload.inventory.by_uuid(&replica.server_uuid).is_some() {
        return of(replica);
    }
    let found: Vec<&GenerationIdentity> = identities(&afresh.replicas, replica).collect();
    // The same table counts once, and once more if it is printed alike.
    let fit = |tables: &ReplicaTables| -> usize {
        let pairs = tables
            .predecessor
            .iter()
            .chain([&tables.desired])
            .flat_map(|own| found.iter().map(move |it| (own, *it)));
        pairs.map(|(own, it)| usize::from(own.same_table(it)) + usize::from(own == it)).sum()
    };
    // A shard's number changes when one before it comes or goes, so a server that stays tells which shard it is.
    let place = |shard: &[&Replica]| {
        shard.iter().find_map(|old| now.by_uuid(&old.server_uuid)).map_or(shard[0].shard, |it| it.shard)
    };
    let shards = payload.inventory.shards();
    let peers = shards.iter().filter(|shard| place(shard) == replica.shard).flatten().copied();
    // `max_by_key` keeps the last of equals.
    let inherited = peers.rev().map(of).max_by_key(fit);
    inherited.or_else(|| in_new_shard(afresh, replica)).unwrap_or_else(|| of(replica))
}

/// P-3: a server of a new shard is bound to its copies of the tables, which have their UUIDs. If it has only a target, and
/// all others have swapped, the operation counts as done before that shard came, and the target stays.
fn in_new_shard(afresh: &Inspection, replica: &Replica) -> Option<ReplicaTables> {
    let record = &afresh.stored.record;
    let recorded = record.tables();
    let copy_of = |pick: fn(&ReplicaTables) -> Option<&GenerationIdentity>| {
        let is_copy =
            |it: &&GenerationIdentity| recorded.iter().filter_map(pick).any(|own| own.uuid == it.uuid);
        identities(&afresh.replicas, replica).find(is_copy).cloned()
    };
    let (old, new) = (copy_of(|it| it.predecessor.as_ref()), copy_of(|it| Some(&it.desired)));
    let its = afresh.replicas.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?;
    let target = its.tables.get(&record.payload.names.target)?.identity().cloned();
    let predecessor = old.or_else(|| record.payload.predecessor.clone());
    if record.is_move() {
        return Some(ReplicaTables { predecessor, desired: target? });
    }
    let has_only_target = its.tables.values().filter(|fact| **fact != TableFact::Absent).count() == 1;
    let states = observe(record, &afresh.replicas).0;
    let stays = |server: &_| afresh.replicas.replicas.iter().any(|its| its.server_uuid == *server);
    let have_swapped = states.iter().all(|(server, state)| state.is_published() || !stays(server));
    match target {
        Some(target) if has_only_target && have_swapped && predecessor.is_some() => {
            Some(ReplicaTables { predecessor: Some(target.clone()), desired: target })
        }
        _ => Some(ReplicaTables { predecessor, desired: new? }),
    }
}

/// The generations that a replica has under any name of the operation.
fn identities<'a>(
    answer: &'a ReplicasAnswer,
    replica: &Replica,
) -> impl Iterator<Item = &'a GenerationIdentity> {
    let its = answer.replicas.iter().filter(|its| its.server_uuid == replica.server_uuid);
    its.flat_map(|its| its.tables.values()).filter_map(TableFact::identity)
}

/// An entry without a receipt is judged by the hosts that it was sent to.
fn keep_host_sets(next: &mut Record, inventory: &Inventory, rows: &[QueueRow]) {
    let hosts = |inventory: &Inventory| -> Vec<String> {
        let mut hosts: Vec<String> = inventory.replicas.iter().map(Replica::endpoint).collect();
        hosts.sort();
        hosts
    };
    let before = hosts(&next.payload.inventory);
    if before == hosts(inventory) {
        return;
    }
    for dispatch in next.payload.dispatches.iter_mut().filter(|d| d.receipt.is_none() && d.hosts.is_none()) {
        // The server that queued it may have known the new list already.
        let own = rows.iter().filter(|row| row.token == dispatch.token.as_str());
        let sent_to = own.filter_map(|row| Some(format!("{}:{}", row.host.as_ref()?, row.port?)));
        if sent_to.collect::<BTreeSet<_>>().into_iter().ne(hosts(inventory)) {
            dispatch.hosts = Some(before.clone());
        }
    }
}

/// No replica of the new inventory may be UNKNOWN or UNOBSERVED. A final operation says nothing about tables any more; and how
/// they are printed is for J-5, which needs the new inventory first.
fn no_replica_is_unclear(afresh: &Inspection, next: &Record) -> Result<(), Finding> {
    let printed = as_printed(next, &afresh.replicas);
    let (states, drift) = observe(printed.as_ref().unwrap_or(next), &afresh.replicas);
    if let Some(drift) = drift {
        return Err(refuse(Rule::J4, drift.0));
    }
    for replica in &next.payload.inventory.replicas {
        let name = next.payload.inventory.name_of(replica);
        match states.get(&replica.server_uuid) {
            None | Some(ReplicaState::Unobserved) => {
                let message = format!("{name} does not respond; Rebound needs every replica");
                return Err(Rule::J4.waits(ErrorCode::VerdictStale, message));
            }
            Some(ReplicaState::Unknown(mismatch)) if !next.phase.is_final() => {
                if let Err(differently) = printed {
                    return Err(differently);
                }
                let message = format!(
                    "{name} has the wrong table under {} ({:?}); first restore this publication's tables on that replica",
                    mismatch.name, mismatch.found
                );
                return Err(refuse(Rule::J4, message));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

pub(super) fn rebaselined(afresh: &Inspection) -> Result<Record, Finding> {
    complete(afresh)?;
    let record = &afresh.stored.record;
    let next = as_printed(record, &afresh.replicas)?;
    let states = observe(&next, &afresh.replicas).0;
    if next == *record || states.values().any(|s| matches!(s, ReplicaState::Unknown(_))) {
        return Err(refuse(
            Rule::J5,
            "the tables differ from the Keeper record in more than how their definition is printed",
        ));
    }
    Ok(next)
}

/// The record with the digests that the same tables have now. Replicas that were bound to one identity must still agree on it.
fn as_printed(record: &Record, answer: &ReplicasAnswer) -> Result<Record, Finding> {
    let bound = record.tables();
    let printed = |recorded: &GenerationIdentity| {
        let replicas = record.payload.inventory.replicas.iter().zip(&bound);
        let holders = replicas
            .filter(|(_, own)| own.desired == *recorded || own.predecessor.as_ref() == Some(recorded));
        let found = holders.flat_map(|(replica, _)| identities(answer, replica));
        let same: BTreeSet<&GenerationIdentity> = found.filter(|found| found.same_table(recorded)).collect();
        if same.len() > 1 {
            return Err(refuse(
                Rule::J5,
                "replicas print the same table definition differently; upgrade them to the same version first",
            ));
        }
        Ok(same.first().copied().unwrap_or(recorded).clone())
    };
    let mut by_replica = Vec::new();
    for own in &bound {
        let desired = printed(&own.desired)?;
        by_replica
            .push(ReplicaTables { predecessor: own.predecessor.as_ref().map(printed).transpose()?, desired });
    }
    let mut next = record.clone();
    next.bind(by_replica);
    Ok(next)
}
