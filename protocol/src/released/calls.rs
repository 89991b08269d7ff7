//! The calls and inputs of release 0.1.0, with which a program can step a [`Driver`] by itself. They are converted to and from
//! the driver's own here, and nowhere else.

use crate::admission::activity::ActivityAnswer;
use crate::admission::preflight::{PreflightAnswer, PreflightAsk};
use crate::authority::read::AuthorityRead;
use crate::authority::{DispatchPermit, Mutation, MutationAnswer};
use crate::driver::examination::{Answer, Read};
use crate::driver::ports::{Order, SendOutcome};
use crate::driver::{Driver, PortAnswer, PortCall, Report, Tick};
use crate::observation::backlog::Backlog;
use crate::observation::failure::ReadFailure;
use crate::observation::members::{MembersAnswer, MembersAsk};
use crate::observation::queue::QueueRow;
use crate::record::{Owner, VersionedRow};
use crate::types::identity::{CorrelationToken, RootId, ServerUuid};

/// The next port call. Not `Clone`: a permit may be inside.
#[derive(Debug)]
pub enum Call {
    /// [`crate::driver::ports::ControlTable::read_all`].
    ReadSlot(String),
    /// [`crate::driver::ports::Catalog::members`].
    Members(MembersAsk),
    /// [`crate::driver::ports::Catalog::preflight`].
    Preflight(PreflightAsk),
    /// [`crate::driver::ports::Ddl::scan`].
    Scan(String, Vec<CorrelationToken>),
    /// [`crate::driver::ports::Ddl::backlog`].
    Backlog(String),
    /// [`crate::driver::ports::ControlTable::mutate`].
    Mutate(ServerUuid, Mutation),
    /// [`crate::driver::ports::ControlTable::read_exact`].
    ReadExact(ServerUuid, String),
    /// [`crate::driver::ports::Owners::witness`].
    Witness(RootId, u64),
    /// [`crate::driver::ports::Owners::owner_gone`].
    OwnerGone(Owner),
    /// [`crate::driver::ports::Ddl::send`].
    Send(DispatchPermit, Order),
    /// The pass is over.
    Finish(Box<Report>),
}

/// The result of the last call.
#[derive(Debug)]
pub enum Input {
    /// Starts the pass.
    Begin,
    /// Of [`Call::ReadSlot`].
    Slot(AuthorityRead),
    /// Of [`Call::Members`].
    Members(MembersAnswer),
    /// Of [`Call::Preflight`].
    Preflight(PreflightAnswer),
    /// Of [`Call::Scan`].
    Scan(Result<Vec<QueueRow>, ReadFailure>),
    /// Of [`Call::Backlog`].
    Backlog(Result<Vec<Backlog>, ReadFailure>),
    /// Of [`Call::Mutate`].
    Mutated(MutationAnswer),
    /// Of [`Call::ReadExact`].
    Exact(Option<(ServerUuid, Option<VersionedRow>)>),
    /// Of [`Call::Witness`].
    Witnessed(bool),
    /// Of [`Call::OwnerGone`].
    OwnerGone(Option<bool>),
    /// Of [`Call::Send`].
    Sent(SendOutcome),
}

/// The read of the running writes, for which [`Call::Members`] and [`Input::Members`] have no room.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Activity {
    is_wanted: bool,
    answer: Option<ActivityAnswer>,
}

impl Driver {
    /// Takes the result of the last call and gives the next one. Total: an input that does not fit the state ends
    /// the pass without an effect.
    pub fn next(&mut self, input: Input, tick: &Tick) -> Call {
        let activity = std::mem::take(&mut self.activity).answer;
        let answer = match input {
            Input::Begin => PortAnswer::Begin,
            Input::Slot(read) => PortAnswer::Record(read),
            Input::Members(members) => PortAnswer::Members { members, activity, further: Vec::new() },
            Input::Preflight(answer) => PortAnswer::Examined(Answer::Preflight(answer)),
            Input::Scan(rows) => PortAnswer::Scan(rows),
            Input::Backlog(entries) => PortAnswer::Backlog(entries),
            Input::Mutated(answer) => PortAnswer::Mutated(answer),
            Input::Exact(row) => PortAnswer::Exact(row),
            Input::Witnessed(is_shown) => PortAnswer::Witnessed(is_shown),
            Input::OwnerGone(is_gone) => PortAnswer::OwnerGone(is_gone),
            Input::Sent(outcome) => PortAnswer::Sent { outcome, refusal: None },
        };
        match self.step(answer, tick) {
            PortCall::ReadRecord(key) => Call::ReadSlot(key),
            PortCall::Members { ask, beside } => {
                self.activity.is_wanted = beside.activity;
                Call::Members(ask)
            }
            PortCall::States(ask) => Call::Members(ask),
            PortCall::Examine(Read::Preflight(ask)) => Call::Preflight(ask),
            PortCall::Scan { cluster, tokens, .. } => Call::Scan(cluster, tokens),
            PortCall::Backlog(cluster) => Call::Backlog(cluster),
            PortCall::Mutate(server, mutation) => Call::Mutate(server, mutation),
            PortCall::ReadExact(server, key) => Call::ReadExact(server, key),
            PortCall::Witness(root, version) => Call::Witness(root, version),
            PortCall::OwnerGone(owner) => Call::OwnerGone(owner),
            PortCall::Send(permit, order) => Call::Send(permit, order),
            PortCall::Finish(report) => Call::Finish(report),
            // Release 0.1.0 has no call for the later features.
            _ => Call::Finish(self.halt()),
        }
    }

    /// Whether the shell must pass [`crate::driver::ports::Catalog::activity`] to [`Self::activity_read`] before it performs the
    /// [`Call::Members`] that it was just given.
    pub fn needs_activity(&self) -> bool {
        self.activity.is_wanted
    }

    /// Takes the answer that [`Self::needs_activity`] asked for.
    pub fn activity_read(&mut self, answer: ActivityAnswer) {
        self.activity.answer = Some(answer);
    }
}
