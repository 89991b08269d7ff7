//! U-3: a table whose record a set holds without sending a statement for it.

use crate::admission::Admitted;
use crate::admission::references::Assessment;
use crate::authority::control_table::bound_to;
use crate::driver::publication::{Pass, PortCall, Stage, Then};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Member};
use crate::observation::members::MembersAnswer;
use crate::record::{MemberTables, Record, Retention, Slot};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// The record is free. It goes on binding the table that it binds now, so that the drift watch sees no change.
pub(crate) fn admit(pass: &mut Pass, slot: Option<Slot>) -> Then {
    let Some(Slot { record, .. }) = &slot else {
        return Stage::AdmittingGuest
            .asks(PortCall::members(pass.ask(vec![pass.intent.names.target.clone()])));
    };
    let replaced = record.phase == Phase::Completed || record.is_move();
    let live = |tables: MemberTables| tables.predecessor.filter(|_| !replaced).unwrap_or(tables.desired);
    let tables = record.tables().into_iter().map(live).collect();
    let inventory = record.payload.inventory.clone();
    hold(pass, slot, inventory, tables)
}

/// The table has no record yet.
pub(crate) fn resume(pass: &mut Pass, answer: &MembersAnswer) -> Then {
    let names = &pass.intent.names;
    let live = |inventory: &Inventory, member: &Member| {
        let its = answer.members.iter().find(|its| its.server_uuid == member.server_uuid);
        its.and_then(|its| its.tables.get(&names.target)?.identity().cloned()).ok_or_else(|| {
            let message =
                format!("the table is missing or is not a MergeTree table on {}", inventory.name_of(member));
            Rule::S1.blocks(ErrorCode::TargetInvalid, message)
        })
    };
    let found = pass.inventory(answer).and_then(|now| {
        bound_to(&now, &pass.facades)?;
        let tables = now.members.iter().map(|member| live(&now, member)).collect::<Result<_, _>>()?;
        Ok((now, tables))
    });
    found.map_or_else(Then::from, |(inventory, tables)| hold(pass, None, inventory, tables))
}

fn hold(pass: &mut Pass, slot: Option<Slot>, inventory: Inventory, tables: Vec<GenerationIdentity>) -> Then {
    let record = slot.as_ref().map(|slot| &slot.record);
    // U-1: a guest's record lists its new children from the moment that it is taken, before any of them can be published.
    let mut held = Assessment::default();
    held.references = record.map(Record::references_after).unwrap_or_default();
    pass.intent.terms.references.new_children.iter().for_each(|child| held.references.list_child(child));
    let Some(first) = tables.first().cloned() else { return Then::halt() };
    let unchanged =
        |live: GenerationIdentity| MemberTables { predecessor: Some(live.clone()), desired: live };
    let bound = Admitted {
        partial: None,
        loads: None,
        inventory,
        predecessor: Some(first.clone()),
        desired: first,
        row_count: 0,
        by_member: tables.into_iter().map(unchanged).collect(),
        others: record.map(|record| record.extension.others.clone()).unwrap_or_default(),
        empty_shards: Vec::new(),
        database: record.and_then(|record| record.extension.database.clone()),
        retention: Retention::default(),
        checked: None,
        assessed: Some(Box::new(held)),
    };
    pass.report.converged = true;
    Then::Take(slot, bound)
}
