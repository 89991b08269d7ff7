//! Decides which dictionaries the expressions in `spec.columns` may read (Y-1).

use super::mapping::{Mapping, Source, invalid_expression};
use crate::rebuild::table::expression::reads;
use crate::sql::parse::{TableName, Token, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::walk::called;
use crate::types::finding::Finding;
use std::collections::BTreeSet;

pub(crate) fn is_lookup(function: &str) -> bool {
    function.starts_with("dict")
}

/// Whether a dictionary of this `type` in `system.dictionaries` has all its rows in memory, and shows them to a SELECT.
pub(crate) fn has_contents(layout: &str) -> bool {
    layout.contains("Hashed") || ["Flat", "Trie"].contains(&layout)
}

/// The dictionaries that the expressions of this mapping read.
pub(crate) fn of(mapping: &Mapping) -> Result<BTreeSet<TableName>, Finding> {
    let new = &mapping.new;
    let mut deciding = new.identity();
    deciding.extend([new.version(), new.tombstone(), new.sign()].into_iter().flatten().cloned());
    let deciding = reads(&deciding.join(", "), &new.columns);
    let mut all = BTreeSet::new();
    for inserted in &mapping.inserted {
        let Source::Expression(expression) = &inserted.source else { continue };
        let refused = |why: &str| invalid_expression(&inserted.column.name, why);
        let named =
            named_in(expression).ok_or_else(|| refused("it must name each dictionary as 'database.name'"))?;
        // Look through defaults too: the expression may reach a key, version or sign column as the input of its default.
        let decides = deciding.iter().any(|it| mapping.on_old(&identifier(&it.name)).contains(expression));
        if new.merges_rows() && decides && !named.is_empty() {
            return Err(refused(
                "the new engine merges rows, so a dictionary may not feed a key, a version or a sign",
            ));
        }
        all.extend(named);
    }
    Ok(all)
}

/// Gives the dictionaries that the expression reads, or `None` unless each `dict…` call names its dictionary as a literal
/// `'database.name'`.
fn named_in(expression: &str) -> Option<Vec<TableName>> {
    let (tokens, mut all) = (tokenize(expression)?, Vec::new());
    for at in (0..tokens.len()).filter(|at| called(&tokens[*at..]).is_some_and(is_lookup)) {
        let [Token::Text(name), Token::Symbol(','), ..] = &tokens[at + 2..] else { return None };
        let (database, table) = name.split_once('.')?;
        all.push(TableName { database: database.to_owned(), table: table.to_owned() });
    }
    Some(all)
}
