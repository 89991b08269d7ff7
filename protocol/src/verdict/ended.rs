//! J-2, J-3: how a verdict ends an operation, or a fence.

use super::{Inspection, complete, refuse};
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::queue::{HostResult, QueueRow, QueueView, host_result};
use crate::record::{Dispatch, Fence, Record, ReplicaTables};
use crate::strategy::dispatches::fold_older;
use crate::strategy::exchange::replica::{ReplicaState, observe};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// J-2 (m).
pub(super) fn ended(afresh: &Inspection, to: Phase) -> Result<Record, Finding> {
    // The table lets a verdict keep a final phase (J-3..J-5); this decision is not about those.
    if afresh.stored.record.phase.is_final() {
        return Err(refuse(Rule::J2, "the operation has already ended; there is nothing to decide"));
    }
    let mut next = afresh.stored.record.clone();
    absorb_receipts(&mut next, afresh);
    next.phase = to;
    complete(afresh)?;
    if to == Phase::Abandoned && nothing_moved(afresh, &next) {
        return Ok(next);
    }
    names_are_gone(afresh)?;
    nothing_unfinished(afresh, |_| true)?;
    if !afresh.deadlines_past {
        let message = "the last statement could still arrive; waiting for its deadline to pass";
        return Err(Rule::J2.waits(ErrorCode::VerdictStale, message));
    }
    let targets = targets(afresh);
    let bound = next.tables();
    let fits = match to {
        Phase::Completed => targets.iter().zip(&bound).all(|(t, own)| *t == Some(&own.desired)),
        _ => is_one_other_table(&next.payload.inventory, &targets, &bound),
    };
    if !fits || has_other_tables(afresh) {
        return Err(refuse(
            Rule::J2,
            match to {
                Phase::Completed => {
                    "Committed needs the new table as the target on every replica; finish the swap on the pending replicas first"
                }
                _ => {
                    "NotApplied needs the same target (or none) on every replica, and not the new table; revert the swapped replicas first"
                }
            },
        ));
    }
    Ok(next)
}

/// D-6: a receipt that is there now is kept: it decides what stays fenced.
fn absorb_receipts(next: &mut Record, afresh: &Inspection) {
    let base = next.clone();
    let rows = afresh.rows.as_deref().unwrap_or_default();
    for dispatch in next.payload.dispatches.iter_mut().filter(|d| d.receipt.is_none()) {
        if let QueueView::Terminal { binding, receipt } = base.queue_view(dispatch, rows) {
            dispatch.entry = Some(binding);
            dispatch.receipt = Some(receipt);
        }
    }
    fold_older(&mut next.payload.dispatches, 2);
}

/// The exception of J-2: one entry, terminal on every replica, everything pending, no repair: nothing can be late.
fn nothing_moved(afresh: &Inspection, absorbed: &Record) -> bool {
    let record = &afresh.stored.record;
    let accounted = absorbed.last_dispatch().is_some_and(Dispatch::is_accounted);
    let (states, drift) = observe(record, &afresh.replicas);
    record.phase.is_dispatched()
        && record.extension.repair.is_none()
        && accounted
        && drift.is_none()
        && states.values().all(|state| *state == ReplicaState::Pending)
}

/// J-2 (m): the candidate's name and every retired name are absent on every replica.
fn names_are_gone(afresh: &Inspection) -> Result<(), Finding> {
    let record = &afresh.stored.record;
    let target = &record.payload.names.target;
    for answer in &afresh.replicas.replicas {
        for name in record.table_names().iter().filter(|name| *name != target) {
            if !matches!(answer.tables.get(name), None | Some(TableFact::Absent)) {
                let replica = record.payload.inventory.name_of_server(&answer.server_uuid);
                let message = format!(
                    "{name} still exists on {replica}, and a late statement could move it; first rename it to a name of your own (ON CLUSTER, unless the database is Replicated)"
                );
                return Err(refuse(Rule::J2, message));
            }
        }
    }
    Ok(())
}

/// J-2, J-3: no entry of interest is unfinished on a replica of the bound inventory. A host that is no replica any more
/// (J-4) has no say; a row without a host may be about anybody.
fn nothing_unfinished(afresh: &Inspection, of_interest: impl Fn(&QueueRow) -> bool) -> Result<(), Finding> {
    let Some(rows) = &afresh.rows else {
        return Err(Rule::J2.waits(ErrorCode::VerdictStale, "the DDL queue cannot be read"));
    };
    let inventory = &afresh.stored.record.payload.inventory;
    let concerns = |row: &QueueRow| match (&row.host, row.port) {
        (Some(host), Some(port)) => inventory.by_endpoint(host, port).is_some(),
        _ => true,
    };
    let finished = |row: &QueueRow| {
        let result = host_result(row.status.as_deref(), row.exception_code, row.exception_text);
        matches!(result, HostResult::TerminalSuccess | HostResult::TerminalFailure(_))
    };
    match rows.iter().find(|row| of_interest(row) && concerns(row) && !finished(row)) {
        Some(row) => {
            let host = row.host.as_deref().unwrap_or("an unnamed host");
            // No reason to wait: its end is other evidence than the person saw (J-1).
            let message = format!(
                "DDL entry {} is unfinished on {host}; when it has finished, run `inspect` again and create a new verdict",
                row.entry
            );
            Err(refuse(Rule::J2, message))
        }
        None => Ok(()),
    }
}

/// The target on each replica, in the order of the inventory.
fn targets(afresh: &Inspection) -> Vec<Option<&GenerationIdentity>> {
    let payload = &afresh.stored.record.payload;
    let target = |replica: &Replica| {
        let its = afresh.replicas.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?;
        its.tables.get(&payload.names.target)?.identity()
    };
    payload.inventory.replicas.iter().map(target).collect()
}

/// J-2, P-3: no replica serves the new table, and all serve what they did before, or one table with one UUID, or none.
fn is_one_other_table(
    inventory: &Inventory,
    targets: &[Option<&GenerationIdentity>],
    bound: &[ReplicaTables],
) -> bool {
    // However the desired table is printed now, it is published while the target is it.
    let published = targets.iter().flatten().any(|t| bound.iter().any(|own| t.same_table(&own.desired)));
    let as_before = targets.iter().zip(bound).all(|(t, own)| *t == own.predecessor.as_ref());
    let is_one = inventory.replicas.windows(2).zip(targets.windows(2)).all(|(replicas, pair)| {
        match replicas[0].shard == replicas[1].shard {
            true => pair[0] == pair[1],
            false => pair[0].map(|t| &t.uuid) == pair[1].map(|t| &t.uuid),
        }
    });
    !published && (as_before || is_one)
}

/// Something under the target's name that is no generation at all.
fn has_other_tables(afresh: &Inspection) -> bool {
    let target = &afresh.stored.record.payload.names.target;
    afresh.replicas.replicas.iter().any(|m| matches!(m.tables.get(target), Some(TableFact::Other(_))))
}

pub(super) fn cleared(afresh: &Inspection, name: &str) -> Result<Record, Finding> {
    let record = &afresh.stored.record;
    if !record.phase.is_final() {
        return Err(refuse(Rule::J3, "the operation in the Keeper record has not ended; end it first"));
    }
    let fences: Vec<Fence> = record.fences().into_iter().filter(|fence| fence.name == name).collect();
    if fences.is_empty() {
        return Err(refuse(Rule::J3, format!("{name} is not fenced in this Keeper record")));
    }
    complete(afresh)?;
    let fenced = |row: &QueueRow| fences.iter().any(|fence| fence.token.as_str() == row.token);
    nothing_unfinished(afresh, fenced)?;
    let why_not = match (afresh.running, afresh.deadlines_past) {
        (Some(false), true) => None,
        (_, false) => Some("the statement could still arrive; waiting for its deadline to pass"),
        (Some(true), true) => Some("a replica is still running the statement that fenced this name"),
        (None, true) => Some("some replicas did not return their running queries; retrying"),
    };
    if let Some(why_not) = why_not {
        return Err(Rule::J3.waits(ErrorCode::VerdictStale, why_not));
    }
    let mut next = record.clone();
    next.payload.fenced.retain(|fence| fence.name != name);
    for dispatch in next.payload.dispatches.iter_mut().filter(|d| d.from == name) {
        dispatch.cleared = true;
    }
    Ok(next)
}
