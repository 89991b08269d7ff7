//! What a server's error means for a rebuild.

use super::port::{Effort, Question, RebuildPort};
use crate::authority::local::LocalOutcome;
use crate::observation::rebuild::Server;
use crate::rebuild::chunk::Chunk;
use crate::rebuild::mapping::{Inserted, Source, invalid_expression};
use crate::rebuild::method::Method;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::{Code, NoAnswer};
use crate::types::server_error::*;

/// The table was renamed, exchanged or dropped just now. The next snapshot shows what became of it.
const MOVED: &[u32] = &[UNKNOWN_TABLE, UNKNOWN_DATABASE, TABLE_IS_DROPPED, TABLE_UUID_MISMATCH];

pub(super) const SEE_THE_LOG: &str = "The server's message is in system.query_log, under a query_id that begins with chpub1-rebuild-. The rebuild continues when the cause is fixed.";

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
            "Create the rebuildUser and run the statements that `grants` prints, on every replica. Add --backfill or --rebalance for those. If a TTL or a default reads a dictionary, that user and the operator's need dictGet on it.",
        ),
        _ => Rule::Y2.waits(ErrorCode::EndpointUnavailable, format!("{said}; retrying")),
    }
}

/// Why these rows do not fit the candidate. The server's message may quote a value, so the column is found by trying each.
pub(super) async fn misfit(
    port: &impl RebuildPort,
    method: &Method,
    server: &Server,
    chunk: &Chunk,
    error: QueryError,
) -> Finding {
    let inserted = &method.mapping.inserted;
    let guarded = (MISFIT..).zip(inserted).find(|(own, _)| error == Code(*own)).map(|(_, column)| column);
    for column in
        inserted.iter().filter(|it| !it.is_unchanged() && guarded.is_none_or(|guarded| guarded == *it))
    {
        let question = Question::Values { expression: column.value(), chunk: chunk.clone() };
        if let Err(error) = port.ask(method, &server.uuid, question, Effort::default()).await
            && error.is_about_a_row()
        {
            return unconverted(column, server, error);
        }
    }
    let message = format!(
        "candidate: a row on {} does not fit its types, defaults or constraints: {error}; correct the definition",
        server.label
    );
    guarded.map_or_else(
        || Rule::Y1.blocks(ErrorCode::CandidateInvalid, message),
        |it| unconverted(it, server, error),
    )
}

fn unconverted(Inserted { column, source }: &Inserted, server: &Server, error: QueryError) -> Finding {
    let (name, data_type, server) = (&column.name, &column.data_type, &server.label);
    let why = match error {
        Code(MISFIT..) => format!("has a value on {server} that {data_type} would change"),
        Code(CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN) => {
            format!("has a NULL on {server}, which {data_type} cannot store")
        }
        _ => format!("cannot be converted to {data_type} on {server}: {error}"),
    };
    if matches!(source, Source::Expression(_)) {
        return invalid_expression(name, &format!("its result {why}"));
    }
    if matches!(source, Source::Output { .. }) {
        let message = format!(
            "backfill: for an old row, the view's query fails or its column {name} {why}; correct the query"
        );
        return Rule::Y12.blocks(ErrorCode::CandidateInvalid, message);
    }
    let message = format!(
        "candidate: column {name} {why}; choose another type, or give its new value in spec.columns (--set {name}=…)"
    );
    Rule::Y1.blocks(ErrorCode::CandidateInvalid, message)
}
