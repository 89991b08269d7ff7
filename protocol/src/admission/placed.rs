//! V-4: where the tables of a publication are, if the target has a placement.

use super::inventory;
use crate::observation::generation::TableFact;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::others::Others;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Placement, StoredRecord};
use crate::types::canonical::Digest;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;

const APPLY: &str = "Apply a TablePlacement for the table, and wait until it is Ready.";
const RECLAIM: &str = "Apply the table's TablePlacement, and run `kubectl publication reclaim` for it. To keep the copy, add the replica to the placement.";
const RECLAIM_OR_CREATE: &str = "Have the platform run `kubectl publication reclaim` for the table's TablePlacement, or create the candidate on that replica too.";

/// What the replicas' answer shows of a placed table. The default is that of a table on every replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Located {
    /// The replicas that take no part in the publication.
    pub others: Others,
    /// Those of them that have the candidate. A transition reclaims these copies first.
    pub surplus: Vec<Replica>,
    /// the holders that lack the table of a rollback, although some replica has it. A transition copies it to them first.
    pub lacking: Vec<Replica>,
    /// What stands against the publication.
    pub against: Vec<Finding>,
    /// What it goes ahead with.
    pub warnings: Vec<Finding>,
}

/// The placement that an admission goes by. A table that is back on every replica stores none, but the generation that a rollback
/// `restores` may be from a time when it had fewer holders.
pub(crate) fn in_force(current: Option<&StoredRecord>, restores: Option<Digest>) -> Option<Placement> {
    let record = &current?.record;
    if let Some(stored) = &record.extension.placement {
        return Some((**stored).clone());
    }
    let restores = restores?;
    let is_placed = record.generations().iter().any(|kept| kept.operation == restores && kept.placed);
    is_placed.then(|| Placement::new(record.payload.inventory.replicas.clone(), Vec::new(), false))
}

/// Leaves in the answer of an admission what the holders will show once the candidate's surplus copies are reclaimed.
pub(crate) fn locate(
    names: &Names,
    (declared, restores): (bool, bool),
    placement: &Placement,
    answer: &mut ReplicasAnswer,
) -> Located {
    // Admission reports replicas that do not agree on who they are.
    let Ok(cluster) = inventory(&names.cluster, declared, answer) else { return Located::default() };
    let others = placement.others_in(&cluster);
    let holders = others.holders(&cluster);
    let surplus: Vec<Replica> = others.having(&names.candidate, answer).into_iter().cloned().collect();
    let mut lacking = holders.replicas.clone();
    lacking.retain(|holder| fact(answer, holder, &names.candidate) == Some(&TableFact::Absent));
    if surplus.is_empty() && lacking.len() == holders.replicas.len() {
        lacking.clear();
    }
    let unplaced = others.having(&names.target, answer).into_iter().map(|other| {
        let (target, other) = (&names.target, cluster.name_of(other));
        let message = format!("target: {target} has a copy on {other}, which its placement does not know");
        Rule::V4.blocks(ErrorCode::TargetInvalid, message).remedied(RECLAIM)
    });
    let mut against: Vec<Finding> =
        shard_without_holder(&names.target, &cluster, &holders).into_iter().chain(unplaced).collect();
    let warnings = unreclaimed(&names.target, placement, &cluster).into_iter().collect();
    // An author's candidate may still be being created, so it is never copied.
    if !restores {
        against.extend(only_on_wanted(names, &std::mem::take(&mut lacking), placement, &cluster));
    }
    leave_out(others.replicas(), names, answer);
    others.narrow(answer);
    Located { others, surplus, lacking, against, warnings }
}

/// The rows of such a shard would be left out without a word.
pub(crate) fn shard_without_holder(
    target: &str,
    cluster: &Inventory,
    holders: &Inventory,
) -> Option<Finding> {
    let bare = cluster
        .replicas
        .iter()
        .find(|replica| holders.replicas.iter().all(|it| it.shard != replica.shard))?;
    let message = format!("target: the placement of {target} has no replica in shard {}", bare.shard);
    Some(Rule::V4.blocks(ErrorCode::TargetInvalid, message).remedied(APPLY))
}

/// Such a copy still answers readers, so it must get the new table too.
fn unreclaimed(target: &str, placement: &Placement, cluster: &Inventory) -> Option<Finding> {
    let holders = placement.holders_in(cluster);
    let surplus = placement.serving_in(cluster).into_iter().filter(|replica| !holders.contains(replica));
    let names: Vec<String> = surplus.map(|replica| cluster.name_of(replica)).collect();
    (!names.is_empty()).then(|| {
        let message = format!(
            "target: the surplus copy of {target} on {} is not reclaimed yet, so it is replaced too",
            names.join(", ")
        );
        Rule::V4.warns(ErrorCode::TargetInvalid, message).remedied(RECLAIM)
    })
}

/// The candidate is missing only where the target is surplus.
fn only_on_wanted(
    names: &Names,
    lacking: &[Replica],
    placement: &Placement,
    cluster: &Inventory,
) -> Option<Finding> {
    let holders = placement.holders_in(cluster);
    let first = lacking.first().filter(|_| !lacking.iter().any(|replica| holders.contains(&replica)))?;
    let message = format!(
        "candidate: {} is missing on {}, whose surplus copy of {} is not reclaimed yet and still serves readers",
        names.candidate,
        cluster.name_of(first),
        names.target
    );
    Some(Rule::V4.waits(ErrorCode::CandidateInvalid, message).remedied(RECLAIM_OR_CREATE))
}

/// Takes these replicas out, also from the number of replicas that the holders' candidates report.
fn leave_out(others: &[Replica], names: &Names, answer: &mut ReplicasAnswer) {
    let copies = others.iter().filter_map(|other| fact(answer, other, &names.candidate)?.identity().cloned());
    let copies: Vec<_> = copies.collect();
    answer.replicas.retain(|its| others.iter().all(|other| other.server_uuid != its.server_uuid));
    for its in &mut answer.replicas {
        let own = its.tables.get(&names.candidate).and_then(TableFact::identity);
        if let Some((own, health)) = own.zip(its.health.as_mut()) {
            let leaving = copies.iter().filter(|copy| copy.replicates_with(own)).count() as u64;
            health.total_replicas = health.total_replicas.saturating_sub(leaving);
            health.active_replicas = health.active_replicas.min(health.total_replicas);
        }
    }
}

fn fact<'a>(answer: &'a ReplicasAnswer, replica: &Replica, name: &str) -> Option<&'a TableFact> {
    answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?.tables.get(name)
}

/// D-1: another replica has got one of the two tables since admission.
pub(crate) fn appeared(
    names: &Names,
    others: &Others,
    holders: &Inventory,
    answer: &ReplicasAnswer,
) -> Option<Finding> {
    [&names.target, &names.candidate].into_iter().find_map(|name| {
        let other = others.whole(holders).name_of(others.having(name, answer).first()?);
        let message = format!(
            "{name} was created on {other}, which does not hold the table, after the publication was admitted"
        );
        Some(Rule::V4.waits(ErrorCode::IdentityDrift, message))
    })
}

impl Located {
    /// Whether a finding of preflight is about the candidate's surplus copies, which Keeper lists until they are reclaimed.
    pub(crate) fn resolves(&self, finding: &Finding) -> bool {
        !self.surplus.is_empty()
            && finding.code == ErrorCode::CandidateInvalid
            && finding.cause == Some(FindingCause::ExtraReplica)
    }

    /// What `plan` says about the transition that comes before the publication, if one does.
    pub(crate) fn transition(&self, cluster: &Inventory) -> Vec<Finding> {
        let steps = [("copies it to", &self.lacking), ("reclaims its copy on", &self.surplus)];
        let told = steps.into_iter().filter(|(_, replicas)| !replicas.is_empty()).map(|(step, replicas)| {
            let names: Vec<String> = replicas.iter().map(|replica| cluster.name_of(replica)).collect();
            let message =
                format!("candidate: the operator first {step} {}, as the target is placed", names.join(", "));
            Rule::V4.warns(ErrorCode::CandidateInvalid, message).remedied("No action is needed.")
        });
        told.collect()
    }
}
