//! B-5, B-6: whether the control table must be created, and under which root.

use super::{
    Bootstrap, Call, Input, Next, State, TableSearch, TablesFound, about_the_table, not_ready,
    unexpected_input,
};
use crate::authority::control_table::{
    BINDING_KEY, CONTROL_TABLE_NAME, ControlTableBinding, ControlTableDecision, ControlTableFact,
    ControlTableMemory, decide, is_of_root,
};
use crate::authority::read::AuthorityRead;
use crate::driver::Tick;
use crate::observation::failure::ReadFailure;
use crate::observation::unread::read_failure;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use crate::types::remedies::CONTROL_TABLE_KEPT;
use crate::types::rule::Rule;

/// Why a replica has no control table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Missing {
    /// The cluster never had one.
    NeverCreated,
    /// The root is known, and the CREATE has not run on every replica.
    Incomplete(RootId),
    /// It was in use, and now no replica has it.
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    ConfirmingAbsence(Missing),
    CheckingOwner(RootId),
    SavingRoot(RootId),
}

impl Bootstrap {
    pub(super) fn find_table(&mut self) -> Next {
        let facts: Vec<ControlTableFact> = self.task.tables.iter().map(|(_, fact)| fact.clone()).collect();
        let known = ControlTableMemory { root: self.task.root, was_ready: self.task.root_was_used() };
        let missing = match decide(&self.task.control_database, &facts, known) {
            ControlTableDecision::Ready(root) => return self.table_exists(root),
            ControlTableDecision::Blocked(finding) => return Err(finding),
            ControlTableDecision::Draw => Missing::NeverCreated,
            ControlTableDecision::Create(root) => Missing::Incomplete(root),
            ControlTableDecision::Lost => Missing::Lost,
        };
        let search = TableSearch {
            database: self.task.control_database.clone(),
            names: vec![CONTROL_TABLE_NAME.to_owned()],
            retired_of: Vec::new(),
        };
        self.ask(State::Table(Step::ConfirmingAbsence(missing)), Call::FindTables(search))
    }

    pub(super) fn resume_table(&mut self, step: Step, input: Input, tick: &Tick) -> Next {
        match (step, input) {
            (Step::ConfirmingAbsence(missing), Input::Tables(found)) => {
                self.confirm_absence(found)?;
                match missing {
                    Missing::NeverCreated => self.choose_root(tick),
                    Missing::Lost => self.accept_lost_table(),
                    Missing::Incomplete(root) if self.probed_tables().next().is_none() => {
                        self.create(root, tick)
                    }
                    Missing::Incomplete(root) => self
                        .ask(State::Table(Step::CheckingOwner(root)), Call::ReadRow(BINDING_KEY.to_owned())),
                }
            }
            (Step::CheckingOwner(root), Input::Row(read)) => {
                self.check_owner(root, &read)?;
                self.create(root, tick)
            }
            (Step::SavingRoot(root), Input::StatusWritten(true)) => self.create(root, tick),
            (Step::SavingRoot(_), Input::StatusWritten(false)) => {
                Err(not_ready("the operator could not save the new root in the status"))
            }
            _ => Err(unexpected_input()),
        }
    }

    /// B-6: the root goes into the status before the first CREATE, so that every later CREATE uses the same root.
    pub(super) fn choose_root(&mut self, tick: &Tick) -> Next {
        let root = RootId::draw(&tick.random);
        self.report.progress.root = Some(root);
        self.report.progress.new_root = true;
        let meanwhile =
            Rule::B6.waits(ErrorCode::AuthorityUnavailable, "the operator is creating the control table");
        self.ask(
            State::Table(Step::SavingRoot(root)),
            Call::SaveRoot(self.report.progress.clone(), meanwhile),
        )
    }

    /// The replicas on which the probe saw a control table.
    fn probed_tables(&self) -> impl Iterator<Item = &ServerUuid> {
        self.task.tables.iter().filter(|(_, fact)| !fact.tables.is_empty()).map(|(server, _)| server)
    }

    /// The probe misses a table that the user may not see, or that has another engine. The operator chooses a root,
    /// or gives one up, only if no table has that name.
    fn confirm_absence(&self, found: TablesFound) -> Result<(), Finding> {
        let found = found.map_err(|(endpoint, failure)| read_failure(&endpoint, failure))?;
        let unprobed = |server: &ServerUuid| self.probed_tables().all(|probed| probed != server);
        let Some((server, _)) = found.iter().find(|(server, names)| !names.is_empty() && unprobed(server))
        else {
            return Ok(());
        };
        let replica = self.task.replica_name(server);
        let message = format!("table {CONTROL_TABLE_NAME} on {replica} is not a KeeperMap table. Rename it");
        Err(Rule::B5.blocks(ErrorCode::CapabilityMissing, message).remedied(CONTROL_TABLE_KEPT))
    }

    /// A control table that only some replicas have is created on the others only if it is not another cluster's.
    fn check_owner(&self, root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
        if let Some((endpoint, failure)) = read.failures.iter().find(|(_, f)| *f != ReadFailure::NoTable) {
            return Err(read_failure(endpoint, *failure));
        }
        is_of_root(root, read).map_err(about_the_table)?;
        let newest = read.rows.iter().filter_map(|(_, row)| row.as_ref()).max_by_key(|row| row.version);
        ControlTableBinding::of(&self.task.inventory).admits_filling(newest.map(|found| &found.row))
    }
}
