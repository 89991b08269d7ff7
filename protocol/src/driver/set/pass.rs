//! One pass over a set: the coordinator, each table's driver, and what they have found. Pure.

use super::approval::Demand;
use super::coordinator::{Coordinator, Role, Run};
use super::rollups::Rollups;
use super::{SetTracker, intents};
use crate::authority::read::AuthorityRead;
use crate::authority::{Now, Unverified, Verified};
use crate::driver::intent::{Intent, invariant};
use crate::driver::record_read::read_record_at;
use crate::driver::recreated::earlier_operation;
use crate::driver::standing::{Change, View, ended};
use crate::driver::{Driver, Gate, Report, SetStage, Tick, Tracker, unwritten};
use crate::record::{Membership, SetEnding, StoredRecord};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::limits::SET_RECORDS_MAX;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// One table. The list is in the order of the coordinator's, and begins with those that the object asks for.
pub(super) struct Table {
    pub(super) name: TableName,
    pub(super) intent: Intent,
    pub(super) tracker: Tracker,
    pub(super) driver: Option<Driver>,
    pub(super) report: Option<Report>,
    /// The newest version of the record that the pass has read or written.
    pub(super) known: Option<StoredRecord>,
    /// The phase in which the coordinator has left the record, if it has freed it.
    pub(super) freed: Option<Phase>,
    /// Why the coordinator could not read or write the record.
    pub(super) trouble: Option<Finding>,
}

pub(super) struct Pass {
    pub(super) set: Digest,
    pub(super) coordinator: Coordinator,
    pub(super) tables: Vec<Table>,
    /// How many of them the object asks for.
    pub(super) asked: usize,
    pub(super) rollups: Rollups,
    /// The surroundings of a table that no object asks for.
    like: Intent,
    pub(super) tracker: SetTracker,
    pub(super) demand: Demand,
    pub(super) approval_digest: Option<Digest>,
    /// What stands against the set as a whole.
    pub(super) finding: Option<Finding>,
    /// Verified writes of the coordinator.
    pub(super) writes: usize,
    server: Option<ServerUuid>,
}

impl Pass {
    pub(super) fn new(set: Digest, like: Intent, tracker: SetTracker) -> Self {
        Self {
            set,
            coordinator: Coordinator::new(set),
            tables: Vec::new(),
            asked: 0,
            rollups: Rollups::default(),
            like,
            tracker,
            demand: Demand::default(),
            approval_digest: None,
            finding: None,
            writes: 0,
            server: None,
        }
    }

    /// Adds a table that the object asks to publish, or a rollup that follows.
    pub(super) fn ask(&mut self, intent: Intent) -> &mut Table {
        let name = TableName { database: intent.names.database.clone(), table: intent.names.target.clone() };
        self.coordinator.enlist(&name, intent.key(), Role::Published);
        let at = self.table(&name);
        let table = &mut self.tables[at];
        table.intent = intent;
        table
    }

    /// The position of a table, which is added if it is new.
    pub(super) fn table(&mut self, name: &TableName) -> usize {
        let at = self.coordinator.position(name);
        self.catch_up();
        at
    }

    /// Adds the tables that the coordinator has found in the records.
    pub(super) fn catch_up(&mut self) {
        for added in self.coordinator.tables.iter().skip(self.tables.len()) {
            self.tables.push(Table {
                name: added.name.clone(),
                intent: intents::about(&self.like, &added.name),
                tracker: self.tracker.tables.remove(&added.name).unwrap_or_default(),
                driver: None,
                report: None,
                known: None,
                freed: None,
                trouble: None,
            });
        }
    }

    pub(super) fn role(&self, at: usize) -> Role {
        self.coordinator.tables[at].role
    }

    pub(super) fn read(&mut self, at: usize, read: &AuthorityRead, now: Now) {
        let table = &mut self.tables[at];
        match read_record_at(&table.intent, read, &mut table.tracker.memory, now) {
            Ok(found) => {
                self.server = Some(found.server);
                self.coordinator.tables[at].is_read = true;
                self.learn(at, found.stored);
                self.recognize();
            }
            Err(finding) => {
                table.trouble = Some(finding);
                self.coordinator.fail();
            }
        }
    }

    /// A set that has ended in another Kubernetes cluster is reported under the ids that it had there (H-2).
    fn recognize(&mut self) {
        let asked = (0..self.tables.len()).take_while(|at| self.role(*at) == Role::Published);
        let earlier = |Table { intent, known, .. }: &Table| earlier_operation(intent, known.as_ref()?);
        let all: Option<Vec<Digest>> = asked.map(|at| earlier(&self.tables[at])).collect();
        for (at, operation) in all.into_iter().flatten().enumerate() {
            self.tables[at].intent.operation = operation;
            self.learn(at, self.tables[at].known.clone());
        }
    }

    fn learn(&mut self, at: usize, found: Option<StoredRecord>) {
        let (table, Some(stored)) = (&mut self.tables[at], found) else { return };
        if self.coordinator.learn(at, View::of(&stored), ended(&stored, table.intent.operation)) {
            table.known = Some(stored);
        }
    }

    pub(super) fn admit(&mut self, at: usize) {
        let stage = SetStage::Joining { guest: self.role(at) == Role::Guest, shows: at == 0 };
        let table = &mut self.tables[at];
        table.start(table.intent.clone(), stage);
    }

    pub(super) fn resume(&mut self, at: usize, ending: Option<SetEnding>) {
        let table = &mut self.tables[at];
        let Some(stored) = &table.known else { return self.refuse(invariant()) };
        let intent = intents::recorded(&table.intent, &stored.record);
        let stage = SetStage::Committed(stored.record.fence_digest(), ending);
        table.start(intent, stage);
    }

    pub(super) fn join(&mut self, at: usize, membership: Membership) {
        let enlisted = self.coordinator.tables.iter().filter(|table| table.role != Role::Named);
        let names = enlisted.map(|table| table.name.clone()).collect();
        if let Some(driver) = &mut self.tables[at].driver {
            driver.join(membership, names);
        }
    }

    /// A table's driver has stopped at a gate, or ended with this report.
    pub(super) fn ran(&mut self, at: usize, report: Report) {
        let table = &mut self.tables[at];
        let Some(driver) = &table.driver else { return };
        let (gate, known) = (driver.gate(), driver.pass.set.known.as_deref().cloned());
        if gate.is_none() {
            table.tracker.retries.clone_from(&driver.pass.retries);
            table.report = Some(report);
        }
        self.coordinator.tables[at].run = gate.map_or(Run::Ended, Run::At);
        if let Some(stored) = known.as_ref().filter(|it| gate == Some(Gate::Taken) && is_first(it)) {
            self.tracker.attempts.own = Some(stored.record.fence_digest());
        }
        self.learn(at, known);
    }

    /// Every table that the object asks for has passed admission and its checks.
    pub(super) fn approve(&mut self, tick: &Tick) {
        let drivers =
            self.tables.iter().filter_map(|table| Some((table.intent.operation, table.driver.as_ref()?)));
        let results: Vec<_> = drivers
            .clone()
            .take(self.asked)
            .filter_map(|(operation, driver)| {
                Some((operation, &driver.pass.admission.audit.as_ref()?.checked))
            })
            .collect();
        let needed = self.demand.judge(&results);
        let guests: Vec<TableName> = drivers.flat_map(|(_, driver)| driver.pass.guests()).collect();
        self.approval_digest = needed.as_ref().map(|needed| needed.digest);
        let approval = needed.map(|needed| needed.given).transpose();
        match approval.and_then(|approval| Ok((approval, self.follow(&tick.random)?))) {
            Ok((approval, false)) => self.coordinator.approve(approval),
            // The coordinator admits the rollups, and then asks again.
            Ok((_, true)) => return,
            Err(finding) => return self.refuse(finding),
        }
        for name in &guests {
            let at = self.table(name);
            if self.role(at) == Role::Named {
                let intent = intents::guest(&self.like, self.set, name, &tick.random);
                self.coordinator.enlist(name, intent.key(), Role::Guest);
                self.tables[at].intent = intent;
                let refers = |table: &&Table| {
                    table.driver.as_ref().is_some_and(|it| it.pass.admission.parents.contains(name))
                };
                let children = self.tables.iter().filter(refers).map(|it| it.name.clone()).collect();
                self.tables[at].intent.terms.references.new_children = children;
            }
        }
        let records = self.coordinator.tables.iter().filter(|table| table.role != Role::Named).count();
        if records > SET_RECORDS_MAX {
            let message = format!(
                "references: {records} tables would have to be held together, {SET_RECORDS_MAX} allowed; publish fewer tables at once, or remove references"
            );
            self.refuse(Rule::S1.blocks(ErrorCode::SpecInvalid, message));
        }
    }

    fn refuse(&mut self, finding: Finding) {
        self.finding = Some(finding);
        self.coordinator.fail();
    }

    /// The server to write to, and the version that the coordinator has judged. None if nothing may be written.
    pub(super) fn begin_write(
        &mut self,
        at: usize,
        change: &Change,
        now: Now,
    ) -> Option<(ServerUuid, StoredRecord)> {
        let Some((stored, server)) = self.tables[at].known.as_ref().zip(self.server.clone()) else {
            self.refuse(invariant());
            return None;
        };
        let aborts = *change == Change::Release && is_first(stored);
        if aborts && !self.tracker.attempts.aborts(stored.record.fence_digest(), now.boot_ms) {
            let message = "another operator seems to be publishing the same tables; waiting for it";
            self.refuse(Rule::S2.waits(ErrorCode::CasConflict, message));
            return None;
        }
        Some((server, stored.clone()))
    }

    pub(super) fn written(&mut self, at: usize, change: &Change, result: Result<Verified, Unverified>) {
        let stored = match result {
            Ok(written) => written.stored,
            Err(why) => {
                self.tables[at].trouble = Some(unwritten(why).unwrap_or_else(invariant));
                return self.coordinator.fail();
            }
        };
        self.writes += 1;
        match (change, &mut self.tables[at]) {
            (Change::Release | Change::Free(_), table) => table.freed = Some(stored.record.phase),
            (_, Table { driver: Some(driver), .. }) => driver.decided(&stored),
            _ => {}
        }
        if matches!(change, Change::Commit(_)) {
            self.tables.iter_mut().filter_map(|table| table.driver.as_mut()).for_each(Driver::committed);
        }
        self.learn(at, Some(stored));
    }
}

fn is_first(stored: &StoredRecord) -> bool {
    stored.record.extension.set.as_ref().is_some_and(|set| set.first.is_none())
}

impl Table {
    fn start(&mut self, intent: Intent, stage: SetStage) {
        let retries = std::mem::take(&mut self.tracker.retries).for_a_set();
        let driver = Driver::new(intent, self.tracker.memory.clone()).with_retries(retries);
        self.driver = Some(driver.in_set(stage));
    }
}
