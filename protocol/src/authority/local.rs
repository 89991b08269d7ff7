//! C-6 for statements that go to one server each: one verified CAS permits a list of them, each once.

use super::{Now, is_expired};
use crate::sql::parse::TableName;
use crate::types::identity::{CorrelationToken, ServerUuid};

pub use crate::sql::local::Local;

/// One statement and its destination.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LocalOrder {
    /// Where it goes.
    pub server: ServerUuid,
    pub statement: Local,
    /// Its `log_comment`, from which its `query_id` is derived.
    pub token: CorrelationToken,
}

/// The right to send one [`LocalOrder`], once. Only a verified CAS creates it, apart from
/// [`LocalPermit::to_lift_a_delay`]. It expires as in C-12.
#[derive(Debug)]
#[must_use]
pub struct LocalPermit {
    pub(super) order: LocalOrder,
    pub(super) begun: Now,
}

impl LocalPermit {
    /// T-6: the CAS that has permitted a delay also lets the same pass take it away. None for any other kind of statement.
    pub(crate) fn to_lift_a_delay(order: LocalOrder, begun: Now) -> Option<Self> {
        matches!(order.statement, Local::Settings(..)).then_some(Self { order, begun })
    }

    /// What it allows. A transport renders the SQL from this.
    pub fn order(&self) -> &LocalOrder {
        &self.order
    }

    /// C-12: spends the permit right before the first byte is written. False means that it is too old.
    pub fn redeem(self, now: Now) -> bool {
        !is_expired(self.begun, now)
    }
}

/// What became of a statement for one server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LocalOutcome {
    /// The server acknowledged it.
    Done,
    /// The server answered with this error code. The statement may still have done part of its work.
    Failed(u32),
    /// No answer: it may have run, and may still run.
    Unknown,
    /// No byte was written.
    NotSent,
    /// C-4 was broken by the transport.
    OneShotViolation,
}

/// `SYSTEM SYNC REPLICA … LIGHTWEIGHT`: waits until a replica has the data that was in its log. It needs no permit.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SyncAsk {
    /// The replica's server.
    pub server: ServerUuid,
    pub table: TableName,
    /// How long the server may wait before it answers with error 159.
    pub wait_seconds: u64,
}
