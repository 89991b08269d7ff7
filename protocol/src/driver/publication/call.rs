//! What the driver asks its shell for, and what it is given: one call, one input.

use super::Report;
use crate::admission::preflight::{PreflightAnswer, PreflightAsk};
use crate::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use crate::authority::read::AuthorityRead;
use crate::authority::{DispatchPermit, Mutation, MutationAnswer, Now};
use crate::driver::examination::{Answer, Read};
use crate::driver::ports::{Order, SendOutcome};
use crate::observation::backlog::Backlog;
use crate::observation::failure::ReadFailure;
use crate::observation::members::{MembersAnswer, MembersAsk};
use crate::observation::queue::QueueRow;
use crate::record::{Owner, VersionedRow};
use crate::types::identity::{CorrelationToken, Random, RootId, ServerUuid};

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

/// What the driver asks its own shell for. Programs match [`Call`] exhaustively, so a later call is a variant of this.
#[derive(Debug)]
pub(crate) enum Next {
    Call(Call),
    /// A read that [`Call`] does not have.
    Read(Read),
    /// [`crate::driver::placement::pass`].
    Place(Box<crate::driver::placement::Request>),
    /// [`crate::driver::ports::Ddl::send_local`].
    SendLocal(Vec<LocalPermit>),
    /// [`crate::driver::ports::Catalog::sync`].
    Sync(Vec<SyncAsk>),
}

/// The result of the last [`Next`].
#[derive(Debug)]
pub(crate) enum Reply {
    Input(Input),
    Read(Answer),
    Placed(Box<crate::driver::placement::Outcome>),
    SentLocal(Vec<LocalOutcome>),
    Synced(Vec<LocalOutcome>),
}

impl From<Call> for Next {
    fn from(call: Call) -> Self {
        Self::Call(call)
    }
}

impl From<Read> for Next {
    fn from(read: Read) -> Self {
        match read {
            Read::Members(ask) => Call::Members(ask).into(),
            Read::Preflight(ask) => Call::Preflight(ask).into(),
            newer => Self::Read(newer),
        }
    }
}

/// Time, randomness and the wish to stop, read by the shell for each step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Tick {
    /// Both clocks.
    pub now: Now,
    /// Fresh for each step.
    pub random: Random,
    /// Shutting down: nothing new is dispatched; a verified dispatch is carried through.
    pub stopping: bool,
}
