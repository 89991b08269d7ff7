//! B-5, O-2: the reserved row that binds the control table to one cluster name and its servers.

use super::{Bootstrap, Call, Input, Next, State, about_the_table, not_ready, stopping, unexpected_input};
use crate::authority::control_table::{BINDING_KEY, ControlTableBinding, is_of_root, unbound};
use crate::authority::read::AuthorityRead;
use crate::authority::{Mutation, MutationOutcome};
use crate::driver::Tick;
use crate::observation::unread::read_failure;
use crate::record::VersionedRow;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use crate::types::rule::Rule;

const GRANT: &str =
    "On every replica, grant the user what `publication-operator grants --cluster NAME` prints.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Write {
    /// C-2: the strict INSERT of a missing row.
    Insert,
    /// O-2: the compare-and-swap that moves the row to the current format.
    Upgrade,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Reading,
    Writing(Write, ServerUuid),
    ReadingBack(Write, ServerUuid),
    /// Every replica must read the written row.
    Confirming(Write),
}

impl Bootstrap {
    pub(super) fn read_binding(&mut self, root: RootId) -> Next {
        self.read_everywhere(root, Step::Reading)
    }

    pub(super) fn resume_binding(&mut self, root: RootId, step: Step, input: Input, tick: &Tick) -> Next {
        match (step, input) {
            (Step::Reading, Input::Row(read)) => self.bind(root, &read, tick),
            (Step::Writing(..), Input::Mutated(answer)) if answer.transport_calls != 1 => Err(self.halt()),
            (Step::Writing(write, server), Input::Mutated(answer)) => match (answer.outcome, write) {
                (MutationOutcome::Acknowledged, _) => {
                    let call = Call::ReadExact(server.clone(), BINDING_KEY.to_owned());
                    self.ask(State::Binding(root, Step::ReadingBack(write, server)), call)
                }
                (MutationOutcome::Refused, Write::Upgrade) => {
                    let replica = self.task.replica_name(&server);
                    let message =
                        format!("{replica} refused the UPDATE that upgrades the control table's binding row");
                    Err(Rule::O2.blocks(ErrorCode::AccessDenied, message).remedied(GRANT))
                }
                _ => self.settle(root, write),
            },
            (Step::ReadingBack(write, server), Input::Exact(read)) => match read {
                Some((at, Some(found))) if at == server && self.is_current(&found)? => {
                    self.report.write_verified = true;
                    self.read_everywhere(root, Step::Confirming(write))
                }
                _ => self.settle(root, write),
            },
            (Step::Confirming(write), Input::Row(read)) => {
                check_read(root, &read)?;
                match (self.agreed_row(&read), write) {
                    (Ok(Some(found)), _) if self.is_current(found)? => self.table_is_bound(root),
                    (Err(disagreement), Write::Insert) => Err(disagreement),
                    // A replica that still reads the old format is no reason to stop running publications.
                    _ => Err(unconfirmed(write)),
                }
            }
            _ => Err(unexpected_input()),
        }
    }

    fn bind(&mut self, root: RootId, read: &AuthorityRead, tick: &Tick) -> Next {
        check_read(root, read)?;
        let binding = ControlTableBinding::of(&self.task.inventory);
        let (write, mutation) = match self.agreed_row(read)? {
            Some(found) => {
                binding.matches(&found.row)?;
                match binding.upgrade(found) {
                    None => return self.table_is_bound(root),
                    // The upgrade cannot be undone, so a process that is no longer in charge leaves it alone.
                    Some(_) if tick.stopping => return Err(Finding { rule: Rule::O2.id(), ..stopping() }),
                    Some(mutation) => (Write::Upgrade, mutation),
                }
            }
            None if self.may_insert(root) => (Write::Insert, Mutation::Insert(binding.encode())),
            None => return Err(unbound()),
        };
        let (server, _) = read.rows.first().ok_or_else(|| not_ready("no replica answered"))?;
        self.ask(
            State::Binding(root, Step::Writing(write, server.clone())),
            Call::Mutate(server.clone(), mutation),
        )
    }

    /// B-6: a table that was in use and has no binding row has lost its records. The platform must accept that first.
    fn may_insert(&self, root: RootId) -> bool {
        let progress = &self.report.progress;
        let loss_accepted = self.task.accept_loss == root.to_string() && !progress.loss_is_pending();
        progress.new_root || !self.task.root_was_used() || loss_accepted
    }

    /// After a conflict or a lost answer only the row can tell. The pass does not write a second time.
    fn settle(&mut self, root: RootId, write: Write) -> Next {
        match write {
            Write::Insert => Err(unconfirmed(write)),
            Write::Upgrade => self.read_everywhere(root, Step::Confirming(write)),
        }
    }

    fn read_everywhere(&mut self, root: RootId, step: Step) -> Next {
        self.ask(State::Binding(root, step), Call::ReadRow(BINDING_KEY.to_owned()))
    }

    /// Whether the row has the current format. A row that binds another cluster or other servers is an error.
    fn is_current(&self, found: &VersionedRow) -> Result<bool, Finding> {
        ControlTableBinding::of(&self.task.inventory).matches(&found.row)?;
        Ok(ControlTableBinding::is_current_format(&found.row))
    }

    /// C-13: tables with the same definition can lie in different places, if a replica has another Keeper prefix.
    fn agreed_row<'a>(&self, read: &'a AuthorityRead) -> Result<Option<&'a VersionedRow>, Finding> {
        let readers = |row: &Option<VersionedRow>| read.rows.iter().filter(|(_, other)| other == row).count();
        let rarest =
            read.rows.iter().min_by_key(|(_, row)| (readers(row), row.as_ref().map(|row| row.version)));
        let Some((server, row)) = rarest else { return Ok(None) };
        if readers(row) == read.rows.len() {
            return Ok(row.as_ref());
        }
        let message = format!(
            "{} reads a different binding row of the control table than the other replicas. If this lasts, check its keeper_map_path_prefix and which Keeper it uses",
            self.task.replica_name(server)
        );
        Err(Rule::B5.waits(ErrorCode::AuthorityUnavailable, message))
    }
}

/// Every replica answered from the table of this root. The table may have been replaced since the probe.
fn check_read(root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
    if let Some((endpoint, failure)) = read.failures.first() {
        return Err(read_failure(endpoint, *failure));
    }
    is_of_root(root, read).map_err(about_the_table)
}

fn unconfirmed(write: Write) -> Finding {
    match write {
        Write::Insert => not_ready("the write of its binding row is not confirmed yet"),
        Write::Upgrade => Rule::O2.waits(
            ErrorCode::AuthorityUnavailable,
            "the upgrade of the control table's binding row is not confirmed yet. The operator will re-read the row",
        ),
    }
}
