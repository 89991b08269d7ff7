//! Y-1, Y-12: asks a server whether an expression gives a row the same value each time.

use super::port::{Effort, Question, RebuildPort};
use crate::rebuild::backfill::query::functions;
use crate::rebuild::expression::names;
use crate::rebuild::method::Method;
use crate::types::identity::ServerUuid;
use crate::types::server_error::QueryError::Code;
use crate::types::server_error::{QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS, QueryError};

/// The query cache gives it for a function that is not deterministic.
pub(super) const NOT_DETERMINISTIC: QueryError = Code(QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS);

/// It fails unless this is a deterministic expression over a row of the target.
pub(super) async fn try_expression(
    port: &impl RebuildPort,
    method: &Method,
    server: &ServerUuid,
    expression: &str,
) -> Result<(), QueryError> {
    port.ask(method, server, Question::Trial(expression.to_owned()), Effort::default()).await?;
    // A function such as CURRENT_DATE needs no brackets.
    let bare = names(expression)
        .into_iter()
        .filter(|it| it.to_lowercase().starts_with("current") || it.eq_ignore_ascii_case("now"));
    let bare = bare.filter(|it| method.mapping.old.column(it).is_none());
    without_the_cache(port, method, server, functions(expression).into_iter().chain(bare).collect()).await
}

/// It fails unless this function is deterministic.
pub(super) async fn try_function(
    port: &impl RebuildPort,
    method: &Method,
    server: &ServerUuid,
    function: &str,
) -> Result<(), QueryError> {
    port.ask(method, server, Question::Call(function.to_owned()), Effort::default()).await?;
    without_the_cache(port, method, server, vec![function.to_owned()]).await
}

/// A newer server whose query cache has no room lets every function pass, even `now()`. Its list of functions then decides.
async fn without_the_cache(
    port: &impl RebuildPort,
    method: &Method,
    server: &ServerUuid,
    functions: Vec<String>,
) -> Result<(), QueryError> {
    match port.ask(method, server, Question::Call("now".to_owned()), Effort::default()).await {
        Err(NOT_DETERMINISTIC) => return Ok(()),
        answer => answer?,
    };
    let question = Question::Unsteady(functions.iter().map(|it| it.to_lowercase()).collect());
    let unsteady = port.ask(method, server, question, Effort::default()).await?;
    if unsteady.is_empty() { Ok(()) } else { Err(NOT_DETERMINISTIC) }
}
