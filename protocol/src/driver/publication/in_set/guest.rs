//! U-3: a table whose record a set holds without sending a statement for it.

use crate::admission::references::Assessment;
use crate::admission::{Admitted, Bound, inventory};
use crate::authority::control_table::bound_to;
use crate::driver::publication::{Call, Driver, Next, State, Tick};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Member};
use crate::observation::members::{MembersAnswer, Scope};
use crate::record::{FullSlot, MemberTables, Retention};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

impl Driver {
    /// The record is free. It goes on binding the table that it binds now, so that the drift watch sees no change.
    pub(crate) fn admit_guest(&mut self, slot: Option<FullSlot>, tick: &Tick) -> Next {
        let Some(slot) = slot else {
            self.state = State::AdmittingGuest;
            return Call::Members(self.ask(Scope::Each, vec![self.intent.names.target.clone()])).into();
        };
        let FullSlot { record, .. } = &slot;
        let replaced = record.phase == Phase::Completed || record.is_move();
        let live = |tables: MemberTables| tables.predecessor.filter(|_| !replaced).unwrap_or(tables.desired);
        let tables = record.tables().into_iter().map(live).collect();
        let inventory = record.payload.inventory.clone();
        self.hold_guest(Some(&slot), inventory, tables, tick)
    }

    /// The table has no record yet.
    pub(crate) fn guest_read(&mut self, answer: &MembersAnswer, tick: &Tick) -> Next {
        let names = &self.intent.names;
        let live = |inventory: &Inventory, member: &Member| {
            let its = answer.members.iter().find(|its| its.server_uuid == member.server_uuid);
            its.and_then(|its| its.tables.get(&names.target)?.identity().cloned()).ok_or_else(|| {
                let message = format!(
                    "the table is missing or is not a MergeTree table on {}",
                    inventory.name_of(member)
                );
                Rule::S1.blocks(ErrorCode::TargetInvalid, message)
            })
        };
        let found =
            inventory(&names.cluster, self.intent.declared_internal_replication, answer).and_then(|now| {
                bound_to(&now, &self.facades)?;
                let tables = now.members.iter().map(|member| live(&now, member)).collect::<Result<_, _>>()?;
                Ok((now, tables))
            });
        match found {
            Ok((inventory, tables)) => self.hold_guest(None, inventory, tables, tick),
            Err(finding) => self.end_with(finding, tick),
        }
    }

    /// U-1: a guest's record lists its new children from the moment that it is taken, before any of them can be published.
    fn as_guest(&self, slot: Option<&FullSlot>) -> Assessment {
        let mut held = Assessment::default();
        held.references = slot.map(|slot| slot.record.references_after()).unwrap_or_default();
        self.terms.references.new_children.iter().for_each(|child| held.references.list_child(child));
        held
    }

    fn hold_guest(
        &mut self,
        slot: Option<&FullSlot>,
        inventory: Inventory,
        tables: Vec<GenerationIdentity>,
        tick: &Tick,
    ) -> Next {
        let Some(first) = tables.first().cloned() else { return self.halt() };
        let unchanged =
            |live: GenerationIdentity| MemberTables { predecessor: Some(live.clone()), desired: live };
        let bound = Admitted {
            partial: None,
            loads: None,
            bound: Bound { inventory, predecessor: Some(first.clone()), desired: first, row_count: 0 },
            by_member: tables.into_iter().map(unchanged).collect(),
            others: self.extension.others.clone(),
            empty_shards: Vec::new(),
            database: self.extension.database.clone(),
            retention: Retention::default(),
            checked: None,
            assessed: Some(Box::new(self.as_guest(slot))),
        };
        self.admission.converged = true;
        self.prepare(slot, bound, tick)
    }
}
