//! Decides which settings the tables may get back now, and in which order (Y-6, Y-7).

use super::fate::Fate;
use super::settings::Change;
use crate::observation::rebuild::{Server, Table, TableSnapshot};
use crate::rebuild::table::block_numbers;
use crate::record::rebuild::{Ending, Origin, Rebuild, Stage};
use crate::sql::marks::Mark;
use crate::types::identity::ServerUuid;
use std::collections::BTreeSet;

pub(super) struct Restoring<'r, 'l> {
    pub(super) record: &'r Rebuild,
    pub(super) fate: Fate,
    pub(super) snapshot: &'l TableSnapshot,
    /// The views of these servers are not ready for inserts (Y-22, Y-23).
    pub(super) held: &'r BTreeSet<ServerUuid>,
}

impl<'l> Restoring<'_, 'l> {
    /// The target comes first, then each level of feeding tables from the nearest, and last the block numbers.
    pub(super) fn steps(&self) -> Vec<Vec<Change<'l>>> {
        let Self { record, fate, .. } = *self;
        let levels = record.feeding_levels();
        let is_old = |table: &Table| record.uuids.old.contains(&table.uuid);
        let audit = match &record.ending {
            Some(Ending::Switched { late_rows, .. }) => Some(late_rows.is_none()),
            _ => None,
        };
        let is_own = |table: &Table| is_old(table) || record.uuids.new.contains(&table.uuid);
        let own = |table: &Table| match fate {
            // An old table that has failed its audit keeps one mark, so that it does not expire. It may be an earlier rebuild's.
            _ if is_old(table) && audit == Some(false) && !table.has(Mark::Numbering) => false,
            _ if !is_own(table) && table.is_retired_from(&record.names.target) => false,
            _ if levels.iter().any(|level| level.contains(&table.name)) => false,
            Fate::Dispatched => self.is_new_target(table),
            Fate::Switched => !is_old(table) || audit.is_some(),
            Fate::Unchanged | Fate::Abandoned => true,
        };
        let mut steps = vec![self.changes(Mark::Pause, own)];
        // A live table must merge, however long the other replicas take.
        steps[0].extend(self.changes(Mark::Hold, |table| self.is_new_target(table)));
        let must_follow_the_target = match record.flow.origin {
            // A view could otherwise store an insert on its own shard, and be refused by another (Y-12).
            Origin::Views(_) => record.flow.links_groups(),
            // A Replicated database takes one server's RESET to another, whose target may still refuse what the feeder has stored (Y-21).
            Origin::Copies => {
                self.snapshot.among(&levels.concat()).iter().any(|(_, it)| it.in_replicated_database)
            }
            Origin::Target => false,
        };
        let is_switching = (fate == Fate::Dispatched && !self.have_all_switched()) || !self.held.is_empty();
        let feeders_wait = must_follow_the_target && (is_switching || !steps[0].is_empty());
        for level in levels.iter().rev().filter(|_| !feeders_wait) {
            steps.push(self.changes(Mark::Pause, |table| level.contains(&table.name)));
        }
        if record.ending.is_some() && fate != Fate::Dispatched && (fate != Fate::Switched || audit.is_some())
        {
            steps.push(self.changes(Mark::Hold, |table| is_own(table) && !self.is_new_target(table)));
            steps.push(self.changes(Mark::Compact, is_own));
            steps.push(self.changes(Mark::Numbering, |table| {
                (is_own(table) || self.is_marked_source(table)) && !(is_old(table) && audit == Some(false))
            }));
        }
        steps
    }

    /// After the end, the mark could be that of a later rebuild.
    fn is_marked_source(&self, table: &Table) -> bool {
        self.record.stage != Stage::Ended
            && self.record.flow.origin.views().is_some_and(|it| it.marked.contains(&table.uuid))
    }

    pub(super) fn have_all_switched(&self) -> bool {
        let has_switched = |server: &Server| server.tables.iter().any(|table| self.is_new_target(table));
        self.snapshot.failures.is_empty() && self.snapshot.servers.iter().all(has_switched)
    }

    fn is_new_target(&self, table: &Table) -> bool {
        table.name.table == self.record.names.target && self.record.uuids.new.contains(&table.uuid)
    }

    fn changes(&self, mark: Mark, wanted: impl Fn(&Table) -> bool) -> Vec<Change<'l>> {
        let is_dispatched = self.fate == Fate::Dispatched;
        let is_clear = |server: &&Server| {
            let has_switched = server.tables.iter().any(|table| self.is_new_target(table));
            (!is_dispatched || has_switched) && !self.held.contains(&server.uuid)
        };
        let mut changes = Vec::new();
        let can_change = |server: &&Server| mark != Mark::Numbering || block_numbers::can_be_altered(server);
        for server in self.snapshot.servers.iter().filter(is_clear).filter(can_change) {
            for table in server.tables.iter().filter(|table| wanted(table)) {
                // The publication knows the new table without these settings, so its own value has to wait.
                let has_to_wait = is_dispatched && self.is_new_target(table);
                let own = self.record.remembered(server, table, mark).filter(|_| !has_to_wait);
                let is_missing = own.is_some()
                    && mark.value_in(&table.engine_full).is_none()
                    && self.record.stage != Stage::Ended;
                if table.has(mark) || is_missing {
                    changes.push(Change { server, table, mark, value: own });
                }
            }
        }
        changes
    }
}
