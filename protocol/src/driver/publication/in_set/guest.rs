//! U-3: a table whose record a set holds without sending a statement for it.

use crate::admission::Admitted;
use crate::admission::references::Assessment;
use crate::authority::control_table::bound_to;
use crate::driver::publication::{Pass, PortCall, Stage, Then};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, ReplicaTables, Retention, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// The record is free. It goes on binding the table that it binds now, so that the drift watch sees no change.
pub(crate) fn admit(pass: &mut Pass, stored: Option<StoredRecord>) -> Then {
    let Some(StoredRecord { record, .. }) = &stored else {
        return Stage::AdmittingGuest
            .asks(PortCall::replicas(pass.ask(vec![pass.intent.names.target.clone()])));
    };
    let replaced = record.phase == Phase::Completed || record.is_move();
    let live = |tables: ReplicaTables| tables.predecessor.filter(|_| !replaced).unwrap_or(tables.desired);
    let tables = record.tables().into_iter().map(live).collect();
    let inventory = record.payload.inventory.clone();
    hold(pass, stored, inventory, tables)
}

/// The table has no record yet.
pub(crate) fn resume(pass: &mut Pass, answer: &ReplicasAnswer) -> Then {
    let names = &pass.intent.names;
    let live = |inventory: &Inventory, replica: &Replica| {
        let its = answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid);
        its.and_then(|its| its.tables.get(&names.target)?.identity().cloned()).ok_or_else(|| {
            let message =
                format!("the table is missing or is not a MergeTree table on {}", inventory.name_of(replica));
            Rule::S1.blocks(ErrorCode::TargetInvalid, message)
        })
    };
    let found = pass.inventory(answer).and_then(|now| {
        bound_to(&now, &pass.control_tables)?;
        let tables = now.replicas.iter().map(|replica| live(&now, replica)).collect::<Result<_, _>>()?;
        Ok((now, tables))
    });
    found.map_or_else(Then::from, |(inventory, tables)| hold(pass, None, inventory, tables))
}

fn hold(
    pass: &mut Pass,
    stored: Option<StoredRecord>,
    inventory: Inventory,
    tables: Vec<GenerationIdentity>,
) -> Then {
    let record = stored.as_ref().map(|stored| &stored.record);
    // U-1: a guest's record lists its new children from the moment that it is taken, before any of them can be published.
    let mut held = Assessment::default();
    held.references = record.map(Record::references_after).unwrap_or_default();
    pass.intent.terms.references.new_children.iter().for_each(|child| held.references.list_child(child));
    let Some(first) = tables.first().cloned() else { return Then::halt() };
    let unchanged =
        |live: GenerationIdentity| ReplicaTables { predecessor: Some(live.clone()), desired: live };
    let bound = Admitted {
        partial: None,
        loads: None,
        overtaken: None,
        watch: None,
        inventory,
        predecessor: Some(first.clone()),
        desired: first,
        row_count: 0,
        by_replica: tables.into_iter().map(unchanged).collect(),
        others: record.map(|record| record.extension.others.clone()).unwrap_or_default(),
        empty_shards: Vec::new(),
        database: record.and_then(|record| record.extension.database.clone()),
        retention: Retention::default(),
        checked: None,
        assessed: Some(Box::new(held)),
    };
    pass.report.converged = true;
    Then::Take(stored, bound)
}
