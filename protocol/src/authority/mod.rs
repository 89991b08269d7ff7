//! Updates a Keeper record by compare-and-swap: it writes once, reads the record back, and compares. Only a write that is
//! verified in this way gives a permit, which is the right to send one statement. Section C of the protocol.

pub mod control_table;
pub mod local;
pub mod read;
pub mod refusal;

use crate::record::{RawRow, Record, StoredRecord, VersionedRow};
use crate::sql::parse::Statement;
use crate::types::canonical::Digest;
use crate::types::identity::{Action, CorrelationToken, ServerUuid};
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;

/// Two clocks, read together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Now {
    /// Milliseconds on a monotonic clock that counts suspension.
    pub boot_ms: u64,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// The one statement that a mutation is.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Mutation {
    /// C-2: strict INSERT.
    Insert(RawRow),
    /// C-3: strict UPDATE under the complete predicate.
    Update {
        /// New values; the key is that of the row.
        row: RawRow,
        /// What must still hold.
        expected: Predicate,
    },
}

impl Mutation {
    /// The write of a reserved row over what was read under its key.
    pub(crate) fn over(found: Option<&VersionedRow>, row: RawRow) -> Self {
        let Some(VersionedRow { row: old, version }) = found.cloned() else { return Self::Insert(row) };
        let RawRow { operation_id, fence_token, phase, .. } = old;
        Self::Update { row, expected: Predicate { version, operation_id, fence_token, phase } }
    }

    /// What this server must return afterwards.
    pub(crate) fn expected_on(&self, server: ServerUuid) -> Expected {
        match self {
            Self::Insert(row) => Expected { server, row: row.clone(), version: 0 },
            Self::Update { row, expected } => {
                Expected { server, row: row.clone(), version: expected.version + 1 }
            }
        }
    }
}

/// C-3: beside the key.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Predicate {
    pub version: u64,
    pub operation_id: String,
    pub fence_token: String,
    pub phase: String,
}

/// What a mutation's answer says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MutationOutcome {
    /// The server acknowledged it. For an UPDATE this proves nothing yet (C-3).
    Acknowledged,
    /// Surely a conflict: the key exists, or Keeper said "bad version".
    Conflict,
    /// The server refused it before doing anything (no such setting, no right, no table).
    Refused,
    /// C-5: anything else.
    Unknown,
}

/// Answer of the one-shot transport.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct MutationAnswer {
    /// What it says.
    pub outcome: MutationOutcome,
    /// C-4: how often the transport was called; anything but 1 is a correctness failure.
    pub transport_calls: u32,
}

impl MutationAnswer {
    /// Only an acknowledged write is read back. No read can make up for a lost response (C-7).
    pub(crate) fn acknowledged(self) -> Result<(), Unverified> {
        match self.outcome {
            _ if self.transport_calls != 1 => Err(Unverified::NotSentOnce),
            MutationOutcome::Acknowledged => Ok(()),
            MutationOutcome::Conflict => Err(Unverified::Conflict),
            MutationOutcome::Refused => Err(Unverified::Refused),
            MutationOutcome::Unknown => Err(Unverified::Unknown),
        }
    }
}

/// Why a write does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unverified {
    Conflict,
    Refused,
    Unknown,
    NotSentOnce,
}

/// The server that answered, and its row if it has one. None if the read failed.
pub(crate) type ReadBack = Option<(ServerUuid, Option<VersionedRow>)>;

/// ClickHouse also acknowledges an UPDATE that matched nothing, so only this read-back proves a write (C-3).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Expected {
    server: ServerUuid,
    row: RawRow,
    version: u64,
}

impl Expected {
    pub(crate) fn check(&self, read: ReadBack) -> Result<VersionedRow, Unverified> {
        let Some((server, Some(found))) = read else { return Err(Unverified::Unknown) };
        if server != self.server || found.version != self.version {
            return Err(Unverified::Unknown);
        }
        if found.row == self.row { Ok(found) } else { Err(Unverified::Conflict) }
    }
}

/// A record that was written and read back, with the statements that this permits.
#[derive(Debug)]
pub(crate) struct Verified {
    pub(crate) stored: StoredRecord,
    pub(crate) permit: Option<DispatchPermit>,
    pub(crate) local: Vec<local::LocalPermit>,
}

/// The next version of a Keeper record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Write {
    pub(crate) record: Record,
    /// The statements for single servers that a verified write permits. The record must hold every name that they use.
    pub(crate) orders: Vec<local::LocalOrder>,
}

impl From<Record> for Write {
    fn from(record: Record) -> Self {
        Self { record, orders: Vec::new() }
    }
}

/// A CAS under way: what was asked, to be judged by its answer and the exact read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PendingCas {
    record: Record,
    expected: Expected,
    dispatch: Option<(Action, CorrelationToken, Box<Statement>)>,
    local: Vec<local::LocalOrder>,
    begun: Now,
}

impl PendingCas {
    /// The INSERT of a first record (C-2), or the versioned update `from` a record (C-3). `statement` is what the permit will
    /// allow. Only a dispatching edge of the transition table has one.
    pub(crate) fn new(
        from: Option<&StoredRecord>,
        write: impl Into<Write>,
        statement: Option<Statement>,
        server: ServerUuid,
        begun: Now,
    ) -> (Self, Mutation) {
        let Write { record, orders: local } = write.into();
        let record = record.sealed();
        let written = record.encode();
        let update = |from: &StoredRecord| {
            let expected = Predicate {
                version: from.version,
                operation_id: from.record.operation.to_string(),
                fence_token: from.record.fence.to_string(),
                phase: from.record.phase.as_str().to_owned(),
            };
            Mutation::Update { row: written.clone(), expected }
        };
        let mutation = from.map_or_else(|| Mutation::Insert(written.clone()), update);
        let expected = mutation.expected_on(server);
        let dispatch = record.last_dispatch().zip(statement);
        let dispatch =
            dispatch.map(|(last, statement)| (last.action, last.token.clone(), Box::new(statement)));
        (Self { record, expected, dispatch, local, begun }, mutation)
    }

    /// The key, and the server that must be read: the one that was written to.
    pub(crate) fn exact_read(&self) -> (ServerUuid, String) {
        (self.expected.server.clone(), self.expected.row.target_key.clone())
    }

    /// The only source of permits (C-6).
    pub(crate) fn verify(self, read: ReadBack) -> Result<Verified, Unverified> {
        self.expected.check(read)?;
        let extension = &self.record.extension;
        let lifts_drop_limit = extension.partial.is_some() || extension.retention.moves.is_some();
        let permit = self.dispatch.map(|(action, token, statement)| DispatchPermit {
            operation: self.record.operation,
            epoch: self.record.epoch,
            action,
            token,
            statement,
            server: self.expected.server,
            begun: self.begun,
            lifts_drop_limit: lifts_drop_limit && action == Action::Drop,
        });
        let local = self.local.into_iter().map(|order| local::LocalPermit { order, begun: self.begun });
        let stored = StoredRecord { record: self.record, version: self.expected.version };
        Ok(Verified { stored, permit, local: local.collect() })
    }

    /// What is being written, without its statements.
    pub(crate) fn write(&self) -> Write {
        self.record.clone().into()
    }
}

/// C-6: the right to send one particular statement to one particular server, once. It exists only in memory, comes only
/// from an acknowledged CAS into a dispatching phase plus its exact read, and is used by value.
///
/// ```compile_fail
/// fn twice(permit: publication_protocol::authority::DispatchPermit) {
///     drop(permit);
///     drop(permit);
/// }
/// ```
#[derive(Debug)]
#[must_use = "a permit that is not used must be given back (C-12)"]
pub struct DispatchPermit {
    operation: Digest,
    epoch: u64,
    action: Action,
    token: CorrelationToken,
    statement: Box<Statement>,
    server: ServerUuid,
    begun: Now,
    lifts_drop_limit: bool,
}

impl DispatchPermit {
    /// G-3: whether `max_table_size_to_drop` must not stop this DROP. It drops a partition source, whose rows are in the target
    /// now, or a retained table whose limit has been applied already.
    pub fn lifts_drop_limit(&self) -> bool {
        self.lifts_drop_limit
    }

    /// What it allows.
    pub fn action(&self) -> Action {
        self.action
    }

    /// The epoch it was issued for.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The operation it was issued for.
    pub fn operation(&self) -> Digest {
        self.operation
    }

    /// The token that the statement must carry.
    pub fn token(&self) -> &CorrelationToken {
        &self.token
    }

    /// The statement it was issued for. A transport renders the SQL from this.
    pub fn statement(&self) -> &Statement {
        &self.statement
    }

    /// Whether it was issued for exactly this statement: the same kind, tables and cluster.
    pub fn allows(&self, statement: &Statement) -> bool {
        *self.statement == *statement
    }

    /// The server that was written to, the one to send to.
    pub fn server(&self) -> &ServerUuid {
        &self.server
    }

    /// C-12: called right before the statement is written; gives the permit back when it is too old by either clock.
    pub fn redeem(self, now: Now) -> Result<Redeemed, Self> {
        if is_expired(self.begun, now) {
            return Err(self);
        }
        Ok(Redeemed { permit: self })
    }
}

fn is_expired(begun: Now, now: Now) -> bool {
    let late = |now: u64, begun: u64| now.checked_sub(begun).is_none_or(|age| age > DISPATCH_PERMIT_MS_MAX);
    late(now.boot_ms, begun.boot_ms) || late(now.wall_ms, begun.wall_ms)
}

/// A permit that was in time. The transport turns it back only when it knows that no byte was written.
#[derive(Debug)]
pub struct Redeemed {
    permit: DispatchPermit,
}

impl Redeemed {
    /// The token that the statement must carry.
    pub fn token(&self) -> &CorrelationToken {
        self.permit.token()
    }

    /// No byte was written: the permit goes back (C-12).
    pub fn not_sent(self) -> DispatchPermit {
        self.permit
    }
}

#[cfg(test)]
mod tests;
