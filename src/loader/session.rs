//! Sends a load, and explains its failure without row values.

use super::file::misfit;
use super::target::Column;
use crate::author::{Body, ELSEWHERE, Error, Result, Session};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX};
use publication_protocol::types::server_error::*;

pub(super) use crate::author::text;

/// Errors about rights and limits, whose messages quote no row.
const WITHOUT_VALUES: &[u32] = &[
    TOO_MANY_ROWS,
    TIMEOUT_EXCEEDED,
    READONLY,
    TOO_MANY_SIMULTANEOUS_QUERIES,
    NOT_ENOUGH_SPACE,
    TOO_MANY_PARTS,
    TOO_MANY_BYTES,
    SETTING_CONSTRAINT_VIOLATION,
    ACCESS_DENIED,
    AUTHENTICATION_FAILED,
];
/// What precedes a column's name in the message about a value that cannot be converted.
const CONVERTING: [&str; 2] = ["destination column ", "CAST(__table1."];
/// Stands before and after a message that a load gives to `throwIf`.
pub(super) const OWN_MESSAGE: &str = "<publish>";

/// A condition that fails a load on any other server. A scalar subquery runs first, so no row has been written by then.
pub(super) fn only_on<'a>(servers: impl Iterator<Item = &'a str>) -> String {
    let servers = servers.map(literal).collect::<Vec<_>>().join(", ");
    // In upper case, so that an error which quotes the statement does not have the message.
    format!(
        "(SELECT throwIf(NOT has([{servers}], toString(serverUUID())), upper({}))) = 0",
        literal(ELSEWHERE)
    )
}

impl Session {
    /// Runs an INSERT … SELECT like [`Self::load`].
    pub(crate) async fn insert(&self, sql: &str, settings: &[(&str, &str)], with_values: bool) -> Result<()> {
        self.load(text(sql), settings, &[], with_values).await
    }

    /// An INSERT, which may take any time. A message that could quote a row is given only if `with_values`.
    pub(super) async fn load(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
        columns: &[Column],
        with_values: bool,
    ) -> Result<()> {
        let Err(mut exception) = self.write(sql, settings).await? else { return Ok(()) };
        let was_thrown = exception.code == FUNCTION_THROW_IF_VALUE_IS_NON_ZERO;
        if was_thrown && exception.message.contains(&ELSEWHERE.to_uppercase()) {
            return Err(Error::Elsewhere);
        }
        let is_own = |own: &&str| was_thrown || misfit(own).is_some();
        if let Some(own) = exception.message.split(OWN_MESSAGE).nth(1).filter(is_own) {
            return Err(Error::Refused(own.to_owned()));
        }
        // Judged before its words are hidden. A server that is joining lacks the candidate.
        let lacks_candidate = exception.code == UNKNOWN_TABLE
            && [CANDIDATE_INFIX, PARTITION_INFIX].iter().any(|infix| exception.message.contains(infix));
        let error = if lacks_candidate { Error::Unavailable } else { exception.kind() };
        if !with_values && !WITHOUT_VALUES.contains(&exception.code) {
            let is_named = |name: &&String| {
                CONVERTING.iter().any(|it| exception.message.contains(&format!("{it}{name}")))
            };
            let column =
                columns.iter().map(|column| &column.name).filter(is_named).max_by_key(|name| name.len());
            let column =
                column.map(|name| format!(" in the column {}", identifier(name))).unwrap_or_default();
            exception.message = format!(
                "ClickHouse error {} ({}){column}. Its message may quote row values, so it is shown only on a terminal and in system.query_log",
                exception.code,
                exception.symbol()
            );
        }
        if exception.code == TOO_MANY_BYTES {
            exception.message += ". Narrow the query, or raise --max-source-bytes";
        }
        Err(error(exception.message))
    }
}
