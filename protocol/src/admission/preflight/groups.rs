//! B-7, P-2: what preflight judges for each replica group.

use super::ReplicaFacts;
use crate::admission::layout::{Side, whole};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::text::amount;
use std::collections::BTreeSet;

/// Every replica's name and facts, in the order of the inventory.
type Replicas<'a> = [(String, &'a ReplicaFacts)];

/// B-7: the replicas in Keeper are exactly those of the group's replicas.
pub(super) fn replica_sets(
    (side, name): (Side, &str),
    identities: &[GenerationIdentity],
    inventory: &Inventory,
    servers: &Replicas<'_>,
) -> Vec<Finding> {
    let groups = inventory.groups(identities);
    let mut findings = Vec::new();
    for group in &groups {
        let is_in = |replica: &Replica| group.contains(&replica);
        let all = inventory.replicas.iter().zip(identities).zip(servers);
        let replicas = all.filter(|((replica, identity), _)| is_in(replica) && identity.is_replicated());
        let replicas: Vec<_> = replicas.map(|(_, facts)| facts.clone()).collect();
        findings.extend(replica_set((side, name), &whole(&groups, group), &replicas));
    }
    findings
}

fn replica_set((side, name): (Side, &str), whole: &str, replicas: &Replicas<'_>) -> Vec<Finding> {
    let field = side.field();
    let of = |facts: &ReplicaFacts| facts.replicas.iter().find(|set| set.table == name).cloned();
    let unread: Vec<&str> =
        replicas.iter().filter(|(_, f)| of(f).is_none()).map(|(m, _)| m.as_str()).collect();
    if !unread.is_empty() {
        // Without one replica's word, another's replica would look like a stranger's.
        let message = format!("{field}: the replicas of {name} cannot be read on {}", unread.join(", "));
        return vec![Rule::B2.waits(ErrorCode::EndpointUnavailable, message)];
    }
    let own: BTreeSet<String> = replicas.iter().filter_map(|(_, f)| of(f).map(|set| set.own)).collect();
    let mut findings = Vec::new();
    for (replica, facts) in replicas {
        let Some(set) = of(facts) else { continue };
        let mut strangers: Vec<&str> =
            set.names.iter().filter(|n| !own.contains(*n)).map(String::as_str).collect();
        strangers.sort_unstable();
        if set.total == replicas.len() as u64 && strangers.is_empty() {
            continue;
        }
        let who = if strangers.is_empty() {
            String::new()
        } else {
            format!("; not in {whole}: {}", strangers.join(", "))
        };
        let message = format!(
            "{field}: {name} has {} in Keeper, {whole} has {} (read on {replica}){who}",
            amount(set.total, "replica"),
            replicas.len(),
        );
        let missing = strangers.is_empty() && set.total < replicas.len() as u64;
        let finding = Rule::B7.blocks(side.code(), message);
        findings.push(match missing {
            true => finding.remedied(remedies::NOT_STARTED),
            false => finding.because(FindingCause::ExtraReplica),
        });
    }
    findings
}

/// P-2: a load that went to one shard only must not empty the others.
pub(super) fn emptied(
    names: &Names,
    shard: u32,
    inventory: &Inventory,
    replicas: &Replicas<'_>,
) -> Option<Finding> {
    let Names { target, candidate, .. } = names;
    let has_data =
        |facts: &ReplicaFacts| facts.tables.iter().any(|table| table.name == *target && table.bytes > 0);
    let mut all = inventory.replicas.iter().zip(replicas);
    let (_, (replica, _)) = all.find(|(replica, (_, facts))| replica.shard == shard && has_data(facts))?;
    let message = format!("rows: {candidate} is empty on {replica}, where {target} has data");
    Some(Rule::P2.waits(ErrorCode::RowCountMismatch, message).remedied(remedies::EMPTY_SHARD))
}
