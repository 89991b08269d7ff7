//! What a server's error means for a rebuild. The code 0 stands for no answer.

use super::port::{Effort, MISFIT, Question, RebuildPort};
use crate::authority::local::LocalOutcome;
use crate::observation::rebuild::Server;
use crate::rebuild::chunk::Chunk;
use crate::rebuild::mapping::{Inserted, Source, invalid_expression};
use crate::rebuild::method::Method;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::server_error;

const NULL_IN_PLAIN_COLUMN: u32 = 349;
/// Errors that the same rows would cause again: text that does not parse, a number out of range, a NULL, a constraint.
const ROW_ERRORS: &[u32] = &[
    6, 26, 27, 36, 38, 41, 43, 48, 53, 69, 70, 72, 117, 130, 131, 153, 349, 376, 395, 407, 467, 469, 675,
    676, 691,
];
/// No answer, or the error of a server that is busy, starting or stopping, or has lost Keeper or another server.
const TRANSIENT: &[u32] = &[
    0, 32, 159, 198, 201, 202, 209, 210, 216, 225, 236, 241, 242, 279, 319, 341, 394, 439, 473, 517, 519,
    529, 571, 667, 692, 722, 999, 1000,
];
/// The table was renamed, exchanged or dropped just now. The next snapshot shows what became of it.
const MOVED: &[u32] = &[60, 81, 218, 741];

pub(super) const SEE_THE_LOG: &str = "The server's message is in system.query_log, under a query_id that begins with chpub1-rebuild-. The rebuild continues when the cause is fixed.";

pub(super) fn is_about_a_row(code: u32) -> bool {
    code >= MISFIT || ROW_ERRORS.contains(&code)
}

pub(super) fn is_transient(code: u32) -> bool {
    TRANSIENT.contains(&code)
}

pub(super) fn result_of(outcome: LocalOutcome) -> Result<(), u32> {
    match outcome {
        LocalOutcome::Done => Ok(()),
        LocalOutcome::Failed(code) => Err(code),
        _ => Err(0),
    }
}

pub(super) fn done(what: &str, server: &str, outcome: LocalOutcome) -> Result<(), Finding> {
    result_of(outcome).map_err(|code| refused(what, server, code))
}

/// An error that the same statement would get again blocks the rebuild.
pub(super) fn refused(what: &str, server: &str, code: u32) -> Finding {
    match retried(what, server, code) {
        why if why.severity == Severity::Block || is_transient(code) || MOVED.contains(&code) => why,
        _ => Rule::Y2
            .blocks(
                ErrorCode::CapabilityMissing,
                format!("{what} failed on {server} with {}", server_error(code)),
            )
            .remedied(SEE_THE_LOG),
    }
}

/// Only a missing right blocks it.
pub(super) fn retried(what: &str, server: &str, code: u32) -> Finding {
    let said = format!("{what} failed on {server} with {}", server_error(code));
    match code {
        0 => Rule::B2
            .waits(ErrorCode::EndpointUnavailable, format!("{server} did not answer {what}; retrying")),
        164 | 452 => Rule::Y1.blocks(ErrorCode::AccessDenied, said).remedied(
            "The profiles of the rebuildUser and of the operator's user must allow changing settings.",
        ),
        497 | 516 => Rule::Y1.blocks(ErrorCode::AccessDenied, said).remedied(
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
    code: u32,
) -> Finding {
    let inserted = &method.mapping.inserted;
    let guarded = code.checked_sub(MISFIT).and_then(|at| inserted.get(at as usize));
    for column in
        inserted.iter().filter(|it| !it.is_unchanged() && guarded.is_none_or(|guarded| guarded == *it))
    {
        let question = Question::Values { expression: column.value(), chunk: chunk.clone() };
        if let Err(code) = port.ask(method, &server.uuid, question, Effort::default()).await
            && is_about_a_row(code)
        {
            return unconverted(column, server, code);
        }
    }
    let message = format!(
        "candidate: a row on {} does not fit its types, defaults or constraints: {}; correct the definition",
        server.label,
        server_error(code)
    );
    guarded.map_or_else(
        || Rule::Y1.blocks(ErrorCode::CandidateInvalid, message),
        |it| unconverted(it, server, code),
    )
}

fn unconverted(Inserted { column, source }: &Inserted, server: &Server, code: u32) -> Finding {
    let (name, data_type, server) = (&column.name, &column.data_type, &server.label);
    let why = match code {
        MISFIT.. => format!("has a value on {server} that {data_type} would change"),
        NULL_IN_PLAIN_COLUMN => format!("has a NULL on {server}, which {data_type} cannot store"),
        _ => format!("cannot be converted to {data_type} on {server}: {}", server_error(code)),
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
