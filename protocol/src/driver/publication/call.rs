//! What the driver asks of the ports, and what it gets back: one call, and one answer. `drive` in `driver/publisher.rs`
//! performs every call.

use super::Report;
use crate::admission::activity::ActivityAnswer;
use crate::admission::checks::{ContentAnswer, ContentAsk};
use crate::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use crate::authority::read::AuthorityRead;
use crate::authority::refusal::Refusal;
use crate::authority::{DispatchPermit, Mutation, MutationAnswer, Now};
use crate::driver::examination::{Answer, Read};
use crate::driver::placement;
use crate::driver::ports::{ExtraReads, Order, SendOutcome};
use crate::observation::backlog::Backlog;
use crate::observation::database::{DatabaseAnswer, DatabaseAsk};
use crate::observation::failure::ReadFailure;
use crate::observation::partitions::{PartitionAnswer, PartitionAsk};
use crate::observation::queue::QueueRow;
use crate::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use crate::record::{Owner, VersionedRow};
use crate::types::identity::{CorrelationToken, Random, RootId, ServerUuid};

/// The next call of a port. It cannot be cloned, because it may hold a permit.
#[derive(Debug)]
pub enum PortCall {
    /// Reads the Keeper record with this key on every replica.
    ReadRecord(String),
    /// Reads tables on every replica.
    Replicas {
        ask: ReplicasAsk,
        extra: ExtraReads,
    },
    /// Reads only as much of the tables as shows what a statement has done. The answer is `Replicas`.
    States {
        ask: ReplicasAsk,
        /// The running writes are read at the same time (G-7).
        with_activity: bool,
    },
    Database(DatabaseAsk),
    Partitions(PartitionAsk),
    Contents(ContentAsk),
    /// Makes any other read of admission or of the last check.
    Examine(Read),
    /// Looks for these statements in the DDL queue, on this server or else on any.
    Scan {
        cluster: String,
        tokens: Vec<CorrelationToken>,
        server: Option<ServerUuid>,
    },
    /// Lists the unfinished entries in the DDL queue of this cluster.
    Backlog(String),
    /// Writes the Keeper record with a compare-and-swap.
    Mutate(ServerUuid, Mutation),
    /// Reads the record back from the server that has written it.
    ReadExact(ServerUuid, String),
    /// Shows the record's version in the object's status (C-14).
    Witness {
        root: RootId,
        version: u64,
        /// The DDL queue of this cluster is searched for this token at the same time (N-7).
        scan: Option<(String, CorrelationToken)>,
    },
    OwnerGone(Owner),
    /// Sends one statement to the DDL queue, such as the EXCHANGE.
    Send(DispatchPermit, Order),
    /// Sends statements to single servers.
    SendLocal(Vec<LocalPermit>),
    Sync(Vec<SyncAsk>),
    /// Runs a pass of a TablePlacement for the candidate (V-4).
    Place(Box<placement::Request>, placement::Remembered),
    /// Ends the pass.
    Finish(Box<Report>),
}

impl PortCall {
    pub(crate) fn replicas(ask: ReplicasAsk) -> Self {
        Self::Replicas { ask, extra: ExtraReads::default() }
    }
}

/// The result of the last [`PortCall`].
#[derive(Debug)]
pub enum PortAnswer {
    /// Starts the pass, or continues one that a set has stopped.
    Begin,
    Record(AuthorityRead),
    Replicas {
        replicas: ReplicasAnswer,
        activity: Option<ActivityAnswer>,
        /// The answers that later steps would otherwise ask for.
        further: Vec<Answer>,
    },
    Database(DatabaseAnswer),
    Partitions(PartitionAnswer),
    Contents(ContentAnswer),
    Examined(Answer),
    Scan(Result<Vec<QueueRow>, ReadFailure>),
    Backlog(Result<Vec<Backlog>, ReadFailure>),
    Mutated(MutationAnswer),
    Exact(Option<(ServerUuid, Option<VersionedRow>)>),
    Witnessed {
        is_shown: bool,
        has_read_queue: bool,
    },
    OwnerGone(Option<bool>),
    /// `refusal` is set if the server has refused the statement before it reached the queue (N-6).
    Sent {
        outcome: SendOutcome,
        refusal: Option<Refusal>,
    },
    SentLocal(Vec<LocalOutcome>),
    Synced(Vec<LocalOutcome>),
    Placed(Box<placement::Outcome>, placement::Remembered),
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
