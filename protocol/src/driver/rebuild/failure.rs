//! What a server's error means for a rebuild.

use crate::authority::local::LocalOutcome;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::{Code, NoAnswer};
use crate::types::server_error::*;

/// The table was renamed, exchanged or dropped just now. The next snapshot shows what became of it.
const MOVED: &[u32] = &[UNKNOWN_TABLE, UNKNOWN_DATABASE, TABLE_IS_DROPPED, TABLE_UUID_MISMATCH];

pub(super) const SEE_THE_LOG: &str = "The server's message is in system.query_log, under a query_id that begins with chpub1-rebuild-. The rebuild continues when the cause is fixed.";

/// A statement has failed after this time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failure {
    pub(super) error: QueryError,
    pub(super) elapsed_ms: u64,
}

pub(super) fn result_of(outcome: LocalOutcome) -> Result<(), QueryError> {
    match outcome {
        LocalOutcome::Done => Ok(()),
        LocalOutcome::Failed(code) => Err(Code(code)),
        _ => Err(NoAnswer),
    }
}

pub(super) fn done(what: &str, server: &str, outcome: LocalOutcome) -> Result<(), Finding> {
    result_of(outcome).map_err(|error| refused(what, server, error))
}

/// An error that the same statement would get again blocks the rebuild.
pub(super) fn refused(what: &str, server: &str, error: QueryError) -> Finding {
    match retried(what, server, error) {
        why if why.severity == Severity::Block || error.is_transient() || error.is_among(MOVED) => why,
        _ => Rule::Y2
            .blocks(ErrorCode::CapabilityMissing, format!("{what} failed on {server} with {error}"))
            .remedied(SEE_THE_LOG),
    }
}

/// Only a missing right blocks it.
pub(super) fn retried(what: &str, server: &str, error: QueryError) -> Finding {
    let said = format!("{what} failed on {server} with {error}");
    match error {
        NoAnswer => Rule::B2
            .waits(ErrorCode::EndpointUnavailable, format!("{server} did not answer {what}; retrying")),
        Code(READONLY | SETTING_CONSTRAINT_VIOLATION) => Rule::Y1.blocks(ErrorCode::AccessDenied, said).remedied(
            "The profiles of the rebuildUser and of the operator's user must allow changing settings.",
        ),
        Code(ACCESS_DENIED | AUTHENTICATION_FAILED) => Rule::Y1.blocks(ErrorCode::AccessDenied, said).remedied(
            "Create the rebuildUser and run what `grants` prints, on every replica. Add --backfill or --replicate for those, and --rebalance if rows go to other shards. If a TTL or a default reads a dictionary, that user and the operator's need dictGet on it.",
        ),
        _ => Rule::Y2.waits(ErrorCode::EndpointUnavailable, format!("{said}; retrying")),
    }
}

pub(super) fn hidden_rows(TableName { database, table }: &TableName) -> Finding {
    let message = format!(
        "target: a row policy hides some of the rows of {database}.{table} from the rebuildUser, so the new table would be wrong; exempt that user"
    );
    Rule::Y1.blocks(ErrorCode::AccessDenied, message)
}
