//! Asks the servers whether `spec.where` is valid, and whether it matches a row (Y-18).

use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Queries, Rows, Sought, TextOf};
use crate::driver::rebuild::reader::{NOT_DETERMINISTIC, Reader};
use crate::driver::rebuild::request::Request;
use crate::rebuild::candidate::filter::{invalid, unsteady};
use crate::rebuild::chunks::chunk::Chunk;
use crate::rebuild::method::Method;
use crate::rebuild::method::input::Input;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, QueryError};

/// A backfill leaves its sources as they are, and checks the history of its target itself.
pub(super) fn check_risk(request: &Request) -> Result<(), Finding> {
    if request.filter.is_none()
        || request.flow.origin.replaces_the_targets_rows()
        || request.accepted.contains(&Risk::LostHistory)
    {
        return Ok(());
    }
    let message = "where: the rows that do not match are lost when the old table expires; add LostHistory to spec.accept if you mean that";
    Err(Rule::Y18.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::LostHistory))
}

/// It fails unless the condition is deterministic, and matches a row if there is any.
pub(super) async fn try_condition(
    port: &impl Rows,
    method: &Method,
    copiers: &[Pair<'_>],
) -> Result<(), Finding> {
    let (mut has_rows, mut matches) = (false, false);
    for method in method.each() {
        let Some(condition) = &method.filter else { continue };
        // A view's own method would try it on the view's results.
        let source = &Method { input: Input::Target, ..method.clone() };
        for Pair { server, .. } in copiers {
            let reader = Reader { port, method: source, server };
            if let Err(error) = reader.try_expression(condition).await {
                return Err(refusal(&reader, condition, error).await);
            }
            let Some(table) = server.named(&source.mapping.old.name).filter(|_| !matches) else { continue };
            let ranges = table.parts.ends.keys().map(|id| (id.clone(), 0..u64::MAX)).collect();
            has_rows |= table.parts.rows() > 0;
            match reader.ask().finds(Sought::Matching(Chunk { ranges, ..Chunk::default() })).await {
                Ok(found) => matches = found,
                Err(error) => return Err(refusal(&reader, condition, error).await),
            }
        }
    }
    if has_rows && !matches {
        return Err(invalid("it matches no row, so the new table would be empty; correct the condition"));
    }
    Ok(())
}

async fn refusal(reader: &Reader<'_, impl Rows>, condition: &str, error: QueryError) -> Finding {
    let hint = reader.port.clue().and_then(|it| it.unknown_in(condition));
    let hint = hint
        .unwrap_or(format!("give a condition over the columns of {}", reader.method.mapping.old.name.table));
    // This query also shows whether the login or the profile is at fault.
    match reader.ask().text(TextOf::Today).await {
        Err(error) => reader.refused(error),
        Ok(today) if error == NOT_DETERMINISTIC => unsteady(condition, &today.unwrap_or_default()),
        Ok(_) if error.is_transient() || error.is_among(&[ACCESS_DENIED]) => reader.refused(error),
        Ok(_) => invalid(&format!("{} refuses it with {error}; {hint}", reader.server.label)),
    }
}
