//! Decides which dictionaries the expressions in `spec.columns` may read (Y-1).

use super::mapping::{Mapping, Source, invalid_expression};
use crate::rebuild::table::expression::reads;
use crate::sql::lexer::{spanned, split_arguments, unquoted};
use crate::sql::parse::{TableName, Token, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::walk::called;
use crate::types::finding::Finding;
use std::collections::BTreeSet;
use std::ops::Range;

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

/// Whether the function gives the attribute's default for a missing key, although its caller has named none.
fn hides_a_missing_key(function: &str) -> bool {
    const OTHERS: [&str; 7] = ["OrDefault", "OrNull", "All", "Hierarchy", "Children", "Descendants", "Keys"];
    function.starts_with("dictGet") && !OTHERS.iter().any(|end| function.ends_with(end))
}

/// Rewrites the expression so that it fails with this error code if `dictGet` meets a missing key. Each call is guarded in its place,
/// so one in a branch that a row does not take does not count. Gives `None` if there is no such call.
pub fn failing_on_a_missing_key(expression: &str, code: u32) -> Option<String> {
    let is_call = |name: &Range<usize>| {
        hides_a_missing_key(&unquoted(&expression[name.clone()]))
            && expression[name.end..].trim_start().starts_with('(')
    };
    let name = spanned(expression).into_iter().map(|(_, span)| span).find(is_call)?;
    let (arguments, rest) = split_arguments(&expression[name.end..])?;
    let [dictionary, attribute, key @ ..] = arguments.as_slice() else { return None };
    let guarded = |text: &str| failing_on_a_missing_key(text, code).unwrap_or_else(|| text.to_owned());
    let key = key.join(", ");
    let guard =
        format!("throwIf(ifNull(NOT dictHas({dictionary}, {key}), 0), 'missing key', toInt32({code}))");
    let call = format!("{}({dictionary}, {attribute}, {})", &expression[name.clone()], guarded(&key));
    Some(format!("{}arrayElement([{call}], 1 + {guard}){}", &expression[..name.start], guarded(rest)))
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
