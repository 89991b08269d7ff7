//! The errors for rows or keys that several plain copies have (Y-21).

use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;

pub(crate) const KEEP_ONE: &str = "Have each row inserted on one replica only. Give one replica the rows of the shared partitions that only the others have, and then drop those partitions on the others, with ALTER TABLE … DROP PARTITION. See docs/guides/replicate.md.";

/// Gives the error for copies that share keys and are not equal. Nothing tells a row that one copy has deleted from one that it never
/// had. `listing` ends its message.
pub(crate) fn may_be_deleted(listing: &str) -> Finding {
    let message = format!(
        "target: the copies share keys and are not equal, so one may bring deleted rows back that another has lost by a DELETE or a DROP PARTITION; once no copy has such rows, add RepeatedRows to spec.accept{listing}"
    );
    Rule::Y21.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::RepeatedRows).remedied(
        "DELETE on the other copies the rows that are not to come back. If a copy has nothing but a restored backup, empty it instead with ALTER TABLE … DROP PARTITION ALL, which needs no risk.",
    )
}

/// Gives the error for rows, or for keys, that the scan of the copies has found. `listing` ends its message.
pub(crate) fn found_by_the_scan(are_keys: bool, listing: &str) -> Finding {
    if are_keys {
        return may_be_deleted(listing);
    }
    let message = format!(
        "target: some rows are on another copy too, and the new table would have them once for each; if that is meant, add RepeatedRows to spec.accept{listing}"
    );
    Rule::Y21
        .blocks(ErrorCode::RowCountMismatch, message)
        .unless_accepted(Risk::RepeatedRows)
        .remedied(KEEP_ONE)
}
