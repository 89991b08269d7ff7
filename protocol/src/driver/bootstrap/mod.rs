//! The state machine that creates the control table of a PublicationCluster, and binds it to that cluster.
//! Rules B-4, B-5, B-6 and O-2.
//!
//! One pass takes these steps in order and stops at the first finding:
//!
//! 1. `table`: find the control table, or choose its root and save the root in the status.
//! 2. `create`: send the CREATE if a replica lacks the table.
//! 3. `loss`: fail the publications whose records the platform gave up.
//! 4. `binding`: write the binding row, or move it to the current format.
//! 5. `create` again, once for each object: prove that a statement passes through the DDL queue unchanged.
//!
//! The machine does no I/O and is `Clone + Hash`, so tests can explore every schedule of exactly this code.

mod binding;
mod call;
mod create;
mod loss;
mod report;
mod retry;
mod shell;
mod table;
mod task;

pub use call::{Call, CreateOutcome, Input, TableSearch, TablesFound};
pub use report::{LossOutcome, Memory, Progress, Readiness, Report, is_keeper_outage};
pub use retry::StartTime;
pub use shell::{ClusterPort, pass};
pub use task::{Publication, Stage, Task};

use super::Tick;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::RootId;
use crate::types::rule::Rule;

/// The next call, or the finding that ends the pass.
type Next = Result<Call, Finding>;

/// The call whose answer the machine waits for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum State {
    Start,
    Table(table::Step),
    Create(create::Creation, create::Step),
    Loss(loss::Table, loss::Step),
    Binding(RootId, binding::Step),
    Done,
}

/// One pass over one PublicationCluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Bootstrap {
    task: Task,
    state: State,
    report: Report,
}

impl Bootstrap {
    /// Begins a pass. `memory` comes from the report of this process's last pass over the same object.
    pub fn new(task: Task, memory: Memory) -> Self {
        let progress = Progress { root: task.root, ..Progress::default() };
        let report = Report { progress, finding: None, memory, write_verified: false, halt: false };
        Self { task, state: State::Start, report }
    }

    /// Takes the result of the last call and returns the next call. An input that does not answer the last call ends the
    /// pass without an effect.
    pub fn next(&mut self, input: Input, tick: &Tick) -> Call {
        let next = match (std::mem::replace(&mut self.state, State::Done), input) {
            (State::Start, Input::Begin) => self.find_table(),
            (State::Table(step), input) => self.resume_table(step, input, tick),
            (State::Create(creation, step), input) => self.resume_create(creation, step, input, tick),
            (State::Loss(table, step), input) => self.resume_loss(table, step, input, tick),
            (State::Binding(root, step), input) => self.resume_binding(root, step, input, tick),
            (State::Start | State::Done, _) => Err(unexpected_input()),
        };
        next.unwrap_or_else(|finding| self.finish(Some(finding)))
    }

    fn ask(&mut self, state: State, call: Call) -> Next {
        self.state = state;
        Ok(call)
    }

    /// Every replica has the control table of this root.
    fn table_exists(&mut self, root: RootId) -> Next {
        self.report.progress.root = Some(root);
        self.accept_lost_records(root)
    }

    /// Every replica reads the binding row of this cluster.
    fn table_is_bound(&mut self, root: RootId) -> Next {
        self.report.progress.bound = true;
        // B-4: publications that are already running need the control table more than the proof.
        if self.task.stage == Stage::Proven || self.task.in_use {
            return self.ready();
        }
        self.prove_queue(root)
    }

    fn ready(&mut self) -> Next {
        self.report.progress.ready = true;
        Ok(self.finish(None))
    }

    /// C-4: the transport did not send a statement exactly once.
    fn halt(&mut self) -> Finding {
        self.report.halt = true;
        let message =
            "the operator did not send a statement exactly once, so it has stopped sending statements";
        Rule::C4.blocks(ErrorCode::InternalInvariant, message)
    }

    fn finish(&mut self, finding: Option<Finding>) -> Call {
        self.state = State::Done;
        Call::Finish(Box::new(Report { finding, ..self.report.clone() }))
    }
}

fn not_ready(why: &str) -> Finding {
    Rule::B6.waits(ErrorCode::AuthorityUnavailable, format!("the control table is not ready: {why}"))
}

fn stopping() -> Finding {
    Rule::B6.waits(ErrorCode::AuthorityUnavailable, "the operator is stopping")
}

/// Files a finding under B-6, so that the `FacadeReady` condition shows it.
fn about_the_table(finding: Finding) -> Finding {
    Finding { rule: Rule::B6.id(), ..finding }
}

fn unexpected_input() -> Finding {
    let message = "the bootstrap received an answer to a call that it did not make";
    Rule::H1.blocks(ErrorCode::InternalInvariant, message)
}
