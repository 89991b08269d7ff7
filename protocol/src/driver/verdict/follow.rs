//! the reads and writes with which the operator follows a change of the cluster.

use super::outcome::{store, undecided};
use super::{Outcome, Ports, SlotName, agreed_row, binding, look_extended, wait};
use crate::authority::control_table::{BINDING_KEY, unbound};
use crate::authority::{Mutation, MutationOutcome};
use crate::driver::Memory;
use crate::driver::cas::access_denied;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Processes};
use crate::observation::inventory::Inventory;
use crate::record::{Extension, VersionedRow};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::RootId;
use crate::types::limits::Deadlines;
use crate::types::rule::Rule;
use crate::verdict::follow::{Followed, MEMBERSHIP_KEY, next_write, rebound};

/// The note, the binding row, and the read that confirms it.
const ROUNDS: usize = 3;

/// Binds the control table to the inventory. No write is trusted until every server reads it.
///
/// # Errors
/// The finding that stands against it. None if a write was sent twice, and the operator must halt.
pub async fn follow_cluster(
    root: RootId,
    inventory: &Inventory,
    control: &impl ControlTable,
    environment: &impl Environment,
) -> Result<Followed, Option<Finding>> {
    let server = &inventory.members.first().ok_or_else(binding::unconfirmed)?.server_uuid;
    for _ in 0..ROUNDS {
        let noted = read_by_all(root, inventory, control, MEMBERSHIP_KEY).await?;
        let binding = read_by_all(root, inventory, control, BINDING_KEY).await?.ok_or_else(unbound)?;
        let next: Option<Mutation> = next_write(&binding, noted.as_ref(), inventory, environment.now())?;
        let Some(write) = next else { return Ok(Followed::of(noted.as_ref())) };
        let answer = control.mutate(server, &write).await;
        match answer.outcome {
            _ if answer.transport_calls != 1 => return Err(None),
            MutationOutcome::Refused => return Err(Some(access_denied())),
            _ => {}
        }
    }
    Err(Some(binding::unconfirmed()))
}

async fn read_by_all(
    root: RootId,
    inventory: &Inventory,
    control: &impl ControlTable,
    key: &str,
) -> Result<Option<VersionedRow>, Finding> {
    let read = control.read_all(key).await;
    let row = agreed_row(root, &read)?;
    let has_read = |server| read.rows.iter().any(|(reader, _)| reader == server);
    match inventory.members.iter().find(|member| !has_read(&member.server_uuid)) {
        None => Ok(row.cloned()),
        Some(gone) => {
            let message = format!("{} is another server now; retrying", inventory.name_of(gone));
            Err(Rule::X2.waits(ErrorCode::IncompleteInventory, message))
        }
    }
}

/// Binds one record to the inventory that the control table is bound to, if a `Rebound` verdict could.
pub async fn follow_record<C, K, D, P, E>(
    name: &SlotName,
    bound: &Inventory,
    deadlines: Deadlines,
    ports: &Ports<'_, C, K, D, P, E>,
) -> (Outcome, Extension)
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    P: Processes,
    E: Environment,
{
    let memory = &mut Memory::default();
    let (afresh, extension) = match look_extended(name, deadlines, memory, ports).await {
        Ok(Some(found)) => found,
        Ok(None) => return (super::no_record(), Extension::default()),
        Err(finding) => return (wait(finding, memory), Extension::default()),
    };
    let now = ports.environment.now();
    match rebound(&afresh, &extension, bound, now) {
        Ok((record, next)) => (store(&afresh, record, next.clone(), now, memory, ports).await, next),
        Err(finding) => (undecided(finding, memory), extension),
    }
}
