//! A record together with its extension. Rules and drivers use these types, so that no write can lose the extension.

use super::{Extension, MemberTables, Record, RecordError, Slot, Transition, VersionedRow, account};
use crate::observation::inventory::Inventory;
use std::ops::{Deref, DerefMut};

/// Everything that a target's row stores. [`Record`] is released, so it cannot get another field.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FullRecord {
    pub(crate) base: Record,
    pub(crate) extension: Extension,
}

impl Deref for FullRecord {
    type Target = Record;

    fn deref(&self) -> &Record {
        &self.base
    }
}

impl DerefMut for FullRecord {
    fn deref_mut(&mut self) -> &mut Record {
        &mut self.base
    }
}

impl FullRecord {
    /// From the two arguments of a released function.
    pub(crate) fn of(record: &Record, extension: &Extension) -> Self {
        Self { base: record.clone(), extension: extension.clone() }
    }

    /// A later version with the same extension.
    pub(crate) fn changed_to(&self, base: Record) -> Self {
        Self { base, extension: self.extension.clone() }
    }

    /// With the digest of its receipt: what every CAS writes.
    pub(crate) fn sealed(mut self) -> Self {
        self.payload.receipt = Some(account::account(&self).digest_with(&self.extension));
        self
    }

    /// Each member's tables, in the order of the inventory.
    pub(crate) fn tables(&self) -> Vec<MemberTables> {
        self.extension.tables(&self.payload)
    }

    /// The inventory, and the members that do not hold a placed table.
    pub(crate) fn cluster(&self) -> Inventory {
        self.extension.whole(&self.payload.inventory)
    }

    pub(crate) fn open_transition(&self) -> Option<&Transition> {
        self.base.open_transition(&self.extension)
    }

    /// Binds each member of the inventory to its tables, in the one form that the record is read back in.
    pub(crate) fn bind(&mut self, by_member: Vec<MemberTables>) {
        if let Some(first) = by_member.first() {
            self.payload.predecessor.clone_from(&first.predecessor);
            self.payload.desired.clone_from(&first.desired);
        }
        let differ = by_member.windows(2).any(|pair| pair[0] != pair[1]);
        self.extension.by_member = if differ { by_member } else { Vec::new() };
    }

    /// What outlives this operation, for the next one and its inventory.
    pub(crate) fn inheritance(&self, inventory: &Inventory) -> Extension {
        let mut inherited = Extension {
            retained: self.generations(),
            references: self.references_after(),
            spans: self.spans(),
            loads: self.extension.loads.clone(),
            placement: self.extension.placement.clone(),
            ..Extension::default()
        };
        inherited.realign(&self.payload.inventory, inventory);
        inherited
    }

    /// Replaces the inventory, and with it every list that is in its order.
    pub(crate) fn rebind(&mut self, inventory: Inventory, by_member: Vec<MemberTables>) {
        self.extension.realign(&self.base.payload.inventory, &inventory);
        self.payload.inventory_digest = inventory.digest();
        self.payload.inventory = inventory;
        self.bind(by_member);
    }
}

/// A [`FullRecord`] with the version that it was read at.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FullSlot {
    pub(crate) record: FullRecord,
    pub(crate) version: u64,
}

impl FullSlot {
    pub(crate) fn decode(found: &VersionedRow) -> Result<Self, RecordError> {
        Ok(Self { record: FullRecord::decode(&found.row)?, version: found.version })
    }

    /// For a released type that has no place for the extension.
    pub(crate) fn base(&self) -> Slot {
        Slot { record: self.record.base.clone(), version: self.version }
    }

    /// For a released type that has the extension beside the slot.
    pub(crate) fn split(self) -> (Slot, Extension) {
        (self.base(), self.record.extension)
    }
}
