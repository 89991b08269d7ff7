//! the reads and writes with which the operator follows a change of the cluster.

use super::outcome::store;
use super::{Outcome, Ports, RecordName, agreed, agreed_row, binding, inspect, wait};
use crate::authority::control_table::{BINDING_KEY, unbound};
use crate::authority::local::{LocalOrder, LocalOutcome};
use crate::authority::{Mutation, Unverified, Write};
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Processes};
use crate::driver::{Memory, cas};
use crate::observation::inventory::Inventory;
use crate::observation::unread::read_failures;
use crate::placement::{CopiesAsk, outdated};
use crate::record::VersionedRow;
use crate::sql::parse::TableName;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Action, CorrelationToken, RootId};
use crate::types::limits::Deadlines;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, server_error};
use crate::verdict::follow::{Followed, MEMBERSHIP_KEY, next_write, rebound};

/// Two writes, and the read that confirms them.
const ROUNDS: usize = 3;

/// Binds the control table to the inventory. No write is trusted until every server reads it.
pub async fn follow_cluster(
    root: RootId,
    inventory: &Inventory,
    control: &impl ControlTable,
    environment: &impl Environment,
) -> Result<Followed, Option<Finding>> {
    let server = &inventory.replicas.first().ok_or_else(binding::unconfirmed)?.server_uuid;
    for _ in 0..ROUNDS {
        let noted = read_by_all(root, inventory, control, MEMBERSHIP_KEY).await?;
        let binding = read_by_all(root, inventory, control, BINDING_KEY).await?.ok_or_else(unbound)?;
        let next: Option<Mutation> = next_write(&binding, noted.as_ref(), inventory, environment.now())?;
        let Some(write) = next else { return Ok(Followed::of(noted.as_ref())) };
        match cas::write_row(control, server, &write).await {
            // The next round reads on every server what has become of the row.
            Ok(_) | Err(Unverified::Conflict | Unverified::Unknown) => {}
            Err(why) => return Err(cas::reason_to_wait(why)),
        }
    }
    Err(Some(binding::unconfirmed()))
}

/// the arrivals that verdicts have noted. It writes nothing.
pub async fn noted_arrivals(root: RootId, control: &impl ControlTable) -> Result<Followed, Finding> {
    Ok(Followed::of(agreed_row(root, &control.read_all(MEMBERSHIP_KEY).await)?))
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
    match inventory.replicas.iter().find(|replica| !has_read(&replica.server_uuid)) {
        None => Ok(row.cloned()),
        Some(gone) => {
            let message = format!("{} is another server now; retrying", inventory.name_of(gone));
            Err(Rule::X2.waits(ErrorCode::IncompleteInventory, message))
        }
    }
}

/// Binds one record to the inventory that the control table is bound to, if a `Rebound` verdict could.
pub async fn follow_record<C: ControlTable, K: Catalog, D: Ddl, P: Processes, E: Environment>(
    name: &RecordName,
    bound: &Inventory,
    deadlines: Deadlines,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome {
    let memory = &mut Memory::default();
    let afresh = match inspect(name, deadlines, memory, ports).await {
        Ok(Some(found)) => found,
        Ok(None) => return super::no_record(),
        Err(finding) => return wait(finding, memory),
    };
    let now = ports.environment.now();
    store(&afresh, rebound(&afresh, bound, now), now, memory, ports.control).await
}

/// brings the target of each new replica up to date, while its record is free. Returns whether it sent anything.
pub async fn follow_target<C, K, D, P, E>(
    name: &RecordName,
    followed: &Followed,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Result<bool, Option<Finding>>
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    E: Environment,
{
    let waits = |why: &str| {
        Rule::X3.waits(ErrorCode::TargetInvalid, format!("a new replica has another table: {why}"))
    };
    let target = TableName { database: name.database.clone(), table: name.target.clone() };
    for round in 0..ROUNDS {
        let read = agreed(name.root, &ports.control.read_all(&name.key()).await)?;
        let Some(stored) = read.filter(|stored| stored.record.extension.placement.is_none()) else {
            return Ok(round > 0);
        };
        let found = ports.catalog.copies(&CopiesAsk::beginning_with(&name.cluster, &target)).await;
        read_failures(&found.failures).map_or(Ok(()), Err)?;
        let now = ports.environment.now();
        let Some((server, step)) = outdated::next(&stored, &found, |server| followed.joined_ms(server, now))
        else {
            return Ok(round > 0);
        };
        if !stored.record.phase.is_final() {
            return Err(Some(waits("an operation holds the record")));
        }
        let order = |statement| {
            let token = CorrelationToken::draw(
                stored.record.operation,
                Action::Bootstrap,
                0,
                &ports.environment.random(),
            );
            LocalOrder { server: server.clone(), statement, token }
        };
        let orders = step.map_err(waits)?.into_iter().map(order).collect();
        let write = Write { record: stored.record.clone(), orders };
        let written = cas::write(ports.control, &server, Some(&stored), write, now).await;
        for outcome in ports.ddl.send_local(written.map_err(cas::reason_to_wait)?.local).await {
            match outcome {
                LocalOutcome::OneShotViolation => return Err(None),
                LocalOutcome::Failed(code) => {
                    let cause = (code == ACCESS_DENIED).then_some(FindingCause::MissingGrant);
                    return Err(Some(waits(&server_error(code)).because(cause)));
                }
                _ => {}
            }
        }
    }
    Err(Some(waits("the operator is replacing it")))
}
