//! J-4: the control table's binding row, changed by its own CAS.

use super::outcome::unwritten;
use super::{Outcome, Ports, agreed_row, wait};
use crate::admission::inventory;
use crate::authority::control_table::{BINDING_KEY, ControlTableBinding};
use crate::authority::read::AuthorityRead;
use crate::authority::{Mutation, Unverified};
use crate::driver::ports::{Catalog, ControlTable, Environment};
use crate::driver::{Memory, cas};
use crate::observation::inventory::Inventory;
use crate::observation::replicas::{ReplicasAnswer, ReplicasAsk, Scope};
use crate::record::VersionedRow;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{RootId, ServerUuid};
use crate::types::rule::Rule;
use crate::verdict::follow::{MEMBERSHIP_KEY, note_arrivals};
use crate::verdict::{evidence, named_inventory};

/// A cluster, as a Rebound without target and operation names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterName<'a> {
    /// Root of the control table.
    pub root: RootId,
    /// Cluster name.
    pub cluster: &'a str,
    /// B-1: counts only where the catalog lacks the column.
    pub declared_internal_replication: bool,
}

/// What a Rebound without target and operation rests on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterInspection {
    pub binding: VersionedRow,
    /// Every replica, each at its own endpoint.
    pub replicas: ReplicasAnswer,
    /// The inventory that they agree on, or why there is none.
    pub inventory: Result<Inventory, Finding>,
}

impl ClusterInspection {
    pub fn digest(&self) -> Digest {
        evidence::cluster_digest(&self.binding, &self.replicas)
    }
}

/// The binding row and the replicas as they are now.
pub async fn look_at_cluster<C, K, D, P, E>(
    name: ClusterName<'_>,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Result<ClusterInspection, Finding>
where
    C: ControlTable,
    K: Catalog,
{
    let (_, binding) = row(name.root, &ports.control.read_all(BINDING_KEY).await)?;
    let ask = ReplicasAsk {
        scope: Scope::Each,
        cluster: name.cluster.to_owned(),
        database: String::new(),
        names: Vec::new(),
        health_of: None,
        count_of: None,
    };
    let replicas = ports.catalog.replicas(&ask).await;
    let inventory = inventory(name.cluster, name.declared_internal_replication, &replicas);
    Ok(ClusterInspection { binding, replicas, inventory })
}

/// One pass over a Rebound that names no record. `wanted` is the new inventory's digest.
pub async fn pass_over_cluster<C, K, D, P, E>(
    name: ClusterName<'_>,
    (wanted, seen): (Digest, Digest),
    memory: &mut Memory,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome
where
    C: ControlTable,
    K: Catalog,
    E: Environment,
{
    let afresh = match look_at_cluster(name, ports).await {
        Ok(afresh) => afresh,
        Err(finding) => return wait(finding, memory),
    };
    let named = match named_inventory(&wanted, &afresh.inventory) {
        Ok(named) => named,
        Err(finding) if finding.severity == Severity::Wait => return wait(finding, memory),
        Err(finding) => return Outcome::Refused(finding),
    };
    // A lost answer: the row itself tells.
    if ControlTableBinding::of(&named).matches(&afresh.binding.row).is_ok() {
        return Outcome::Bound;
    }
    if afresh.digest() != seen {
        let message = "the evidence has changed since the verdict was written; run `inspect` again and create a new verdict";
        return Outcome::Refused(Rule::J1.blocks(ErrorCode::VerdictStale, message));
    }
    ensure(name.root, &named, memory, ports).await.unwrap_or(Outcome::Bound)
}

/// Binds the control table to this inventory, unless it is already; none = it is bound and proved.
pub(super) async fn ensure<C, K, D, P, E>(
    root: RootId,
    inventory: &Inventory,
    memory: &mut Memory,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Option<Outcome>
where
    C: ControlTable,
    E: Environment,
{
    let wanted = ControlTableBinding::of(inventory);
    let (server, found) = match row(root, &ports.control.read_all(BINDING_KEY).await) {
        Ok(found) => found,
        Err(finding) => return Some(wait(finding, memory)),
    };
    match wanted.matches(&found.row) {
        Ok(()) => return None,
        // Other servers under the same name: that is what a Rebound is for.
        Err(finding) if finding.code == ErrorCode::IncompleteInventory => {}
        // Bound under another name, as the evidence said that the person saw.
        Err(finding) if finding.code == ErrorCode::AuthorityConflict => {
            return Some(Outcome::Refused(finding));
        }
        // A row that does not decode says nothing of the verdict.
        Err(finding) => return Some(wait(finding, memory)),
    }
    let read = ports.control.read_all(MEMBERSHIP_KEY).await;
    let noted = match agreed_row(root, &read) {
        Ok(noted) => noted,
        Err(finding) => return Some(wait(finding, memory)),
    };
    // The binding row comes last, because afterwards nothing tells which servers are new.
    let arrivals = note_arrivals(&found, noted, inventory, ports.environment.now());
    for write in arrivals.into_iter().chain([Mutation::over(Some(&found), wanted.encode())]) {
        match cas::write_row(ports.control, &server, &write).await {
            Ok(_) => {}
            Err(Unverified::Conflict | Unverified::Unknown) => return Some(wait(unconfirmed(), memory)),
            Err(why) => return Some(unwritten(why, memory)),
        }
    }
    None
}

pub(super) fn unconfirmed() -> Finding {
    Rule::C7
        .waits(ErrorCode::CasOutcomeUnknown, "the write of the binding row is not confirmed yet; retrying")
}

/// The row that every replica reads, and one that answered.
fn row(root: RootId, read: &AuthorityRead) -> Result<(ServerUuid, VersionedRow), Finding> {
    match (read.rows.first(), agreed_row(root, read)?) {
        (Some((server, _)), Some(row)) => Ok((server.clone(), row.clone())),
        _ => Err(Rule::B5.waits(ErrorCode::AuthorityUnavailable, "the control table has no binding row yet")),
    }
}
