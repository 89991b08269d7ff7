//! N-6: the error responses which show that the initiator never put a statement into the DDL queue.

use crate::authority::Redeemed;
use crate::record::Record;
use crate::sql::parse::Ddl;
use crate::types::code::ErrorCode::{self, AccessDenied, CapabilityMissing, EndpointUnavailable};
use crate::types::finding::Finding;
use crate::types::identity::{CorrelationToken, ServerUuid};
use crate::types::rule::Rule;
use crate::types::server_error::*;

const GRANTS: &str = "Run the statements that `publication-operator grants` prints on that replica.";
const PROFILE: &str = "Fix the settings profile of the operator's user on that replica: it needs readonly = 0, \
    allow_ddl = 1, allow_distributed_ddl = 1 and no constraint on the settings that the operator sends.";
const PASSWORD: &str = "Make the user and password on that replica match the Secret of auth.secretRef.";
const LOAD: &str =
    "If this lasts, raise max_concurrent_queries or max_concurrent_queries_for_user on that replica.";
const LAG: &str = "That replica is too far behind the log of its Replicated database. If this lasts, check replication_lag in \
    system.clusters, and what the replica is running.";
const SERVER: &str = "Check that replica's version and the max_query_size of the operator's user. \
    The server's log has the full error.";

/// ClickHouse's code, the code that status shows, and the remedy.
type Listed = (u32, ErrorCode, &'static str);

/// Errors that an initiator raises only before it enqueues. The acceptance suite provokes each one on every server line.
///
/// QUOTA_EXCEEDED must stay out: a quota on result size is checked after the statement has run. The same goes for TIMEOUT_EXCEEDED,
/// MEMORY_LIMIT_EXCEEDED, UNFINISHED and KEEPER_EXCEPTION.
const BEFORE_ENQUEUEING: [Listed; 9] = [
    (SYNTAX_ERROR, CapabilityMissing, SERVER),
    (UNKNOWN_SETTING, CapabilityMissing, SERVER),
    (READONLY, AccessDenied, PROFILE),
    (TOO_MANY_SIMULTANEOUS_QUERIES, EndpointUnavailable, LOAD),
    (QUERY_IS_PROHIBITED, AccessDenied, PROFILE),
    (SETTING_CONSTRAINT_VIOLATION, AccessDenied, PROFILE),
    (ACCESS_DENIED, AccessDenied, GRANTS),
    (AUTHENTICATION_FAILED, AccessDenied, PASSWORD),
    (NOT_A_LEADER, EndpointUnavailable, LAG),
];

/// A complete error response to a distributed statement, with ClickHouse's code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ErrorResponse {
    /// The server that received the statement raised the error.
    Own(u32),
    /// A host raised it while it ran the queue entry.
    Relayed(u32),
}

/// The initiator refused the statement that had this token. Only the holder of the statement's permit can build one.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Refusal {
    pub(crate) token: CorrelationToken,
    pub(crate) server: ServerUuid,
    verb: &'static str,
    error: Listed,
}

impl Refusal {
    /// Returns `None` when a statement that got this response may be in the queue.
    pub fn new(sent: Redeemed, response: ErrorResponse) -> Option<Self> {
        let code = match response {
            ErrorResponse::Own(code) => code,
            ErrorResponse::Relayed(_) => return None,
        };
        let error = BEFORE_ENQUEUEING.into_iter().find(|(listed, ..)| *listed == code)?;
        let permit = sent.not_sent();
        let verb = match permit.statement().ddl {
            Ddl::Exchange { .. } => "EXCHANGE",
            Ddl::Rename { .. } => "RENAME",
            Ddl::DropIfExists { .. } => "DROP",
            Ddl::CreateIfNotExists { .. } => "CREATE",
        };
        Some(Self { token: permit.token().clone(), server: permit.server().clone(), verb, error })
    }

    /// Whether the record still waits for the refused statement, and the initiator is still a replica.
    pub(crate) fn is_open_in(&self, record: &Record) -> bool {
        let last = record.last_dispatch().filter(|last| last.entry.is_none());
        !record.phase.is_final()
            && last.is_some_and(|last| last.token == self.token)
            && record.payload.inventory.by_uuid(&self.server).is_some()
    }

    /// What status shows.
    pub(crate) fn finding(&self, record: &Record) -> Finding {
        let (number, code, remedy) = self.error;
        let replica = record.payload.inventory.name_of_server(&self.server);
        let verb = self.verb;
        let target = &record.payload.names.target;
        let message = format!(
            "{}: {replica} refused the {verb} for {target}. The operator will retry",
            server_error(number)
        );
        Rule::N6.waits(code, message).remedied(remedy)
    }
}
