//! What the text of a SQL expression shows: the columns that it reads, and whether it reads anything else.

use crate::sql::parse::{Token, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::walk::{called, functions, name, split_list};
use std::collections::BTreeSet;

/// The IN operator and its function forms. Their right side may be the name of a table.
const SET_TESTS: [&str; 8] =
    ["in", "notIn", "globalIn", "globalNotIn", "nullIn", "notNullIn", "globalNullIn", "globalNotNullIn"];

/// Gives every word of the expression that is not the name of a function. Besides columns, that includes keywords and the parameters of
/// lambdas.
pub(crate) fn names(expression: &str) -> Vec<String> {
    let tokens = tokenize(expression).unwrap_or_default();
    let uncalled = (0..tokens.len()).filter(|at| called(&tokens[*at..]).is_none());
    uncalled.filter_map(|at| name(&tokens[at])).map(str::to_owned).collect()
}

/// The columns that an expression may read.
pub(crate) fn reads<'a>(expression: &str, columns: &'a [Column]) -> Vec<&'a Column> {
    let names = names(expression);
    let has = |name: &str| names.iter().any(|it| it == name);
    // The name of a nested column need not be quoted.
    columns.iter().filter(|column| has(&column.name) || column.name.split('.').all(has)).collect()
}

/// The columns that the query of a view may read.
pub(crate) fn selects<'a>(query: &str, columns: &'a [Column]) -> Vec<&'a Column> {
    if query.replace("count(*)", "").contains("SELECT *") {
        Vec::from_iter(columns)
    } else {
        reads(query, columns)
    }
}

/// The name, if the expression is nothing but a column.
pub(crate) fn bare(expression: &str) -> Option<String> {
    match tokenize(expression)?.as_slice() {
        [Token::Word(name) | Token::Quoted(name)] => Some(name.clone()),
        _ => None,
    }
}

/// Gives SQL that evaluates the expression with each name replaced by its value. It binds them with a lambda, because a mutation can
/// have no subquery.
pub(crate) fn bind(expression: &str, mut values: Vec<(&str, String)>) -> String {
    if let Some((_, value)) = values.iter().find(|(name, _)| bare(expression).as_deref() == Some(name)) {
        return value.clone();
    }
    values.retain(|(name, value)| identifier(name) != *value);
    if values.is_empty() {
        return expression.to_owned();
    }
    let names = Vec::from_iter(values.iter().map(|(name, _)| identifier(name))).join(", ");
    let arrays = Vec::from_iter(values.iter().map(|(_, value)| format!("[{value}]"))).join(", ");
    format!("arrayMap(({names}) -> ({expression}), {arrays})[1]")
}

/// Says why the text is not a single SQL expression over these columns, or gives `None` if it is one. What its functions do
/// is left for a server to judge.
pub(crate) fn objection(expression: &str, columns: &[Column]) -> Option<&'static str> {
    // Append a bracket to detect a trailing SQL comment, which would swallow whatever follows the expression in a statement.
    let tokens = tokenize(&format!("{expression})")).unwrap_or_default();
    let is_foreign =
        |token: &Token| matches!(token, Token::Symbol(it) if "#$;{".contains(*it) || !it.is_ascii());
    let first = split_list(&tokens)[0];
    if first.is_empty() || tokens[first.len()..] != [Token::Symbol(')')] || tokens.iter().any(is_foreign) {
        return Some("it is not a single SQL expression");
    }
    if (0..tokens.len()).any(|at| reads_elsewhere(&tokens[at..])) {
        return Some("it reads another table or a file");
    }
    let is_virtual = |name: &String| name.starts_with('_') && columns.iter().all(|it| it.name != *name);
    names(expression).iter().any(is_virtual).then_some("it reads a virtual column")
}

pub(crate) fn reads_elsewhere(tokens: &[Token]) -> bool {
    match tokens {
        [word, ..] if word.is_word("SELECT") => true,
        [word, Token::Symbol('('), ..] if word.is_word("file") => true,
        [word, rest @ ..] if SET_TESTS.iter().any(|test| word.is_word(test)) => {
            match &rest[rest.iter().take_while(|it| **it == Token::Symbol('(')).count()..] {
                [_, Token::Symbol('('), ..] => false,
                [name @ (Token::Word(_) | Token::Quoted(_)), ..] => {
                    !["NULL", "true", "false"].iter().any(|value| name.is_word(value))
                }
                _ => false,
            }
        }
        _ => false,
    }
}

/// Functions whose names begin like this are allowed in a view, although ClickHouse's query cache calls them not deterministic. They
/// read only the row, a setting, or a table's present values.
const STEADY_FUNCTIONS: [&str; 5] = ["arrayjoin", "dict", "joinget", "timezone", "region"];

/// Gives the functions of an expression that a server has to confirm as deterministic.
pub(crate) fn doubtful_functions(expression: &str) -> BTreeSet<String> {
    functions(expression).into_iter().filter(|it| !is_steady(it)).collect()
}

pub(crate) fn is_steady(function: &str) -> bool {
    STEADY_FUNCTIONS.iter().any(|start| function.to_lowercase().starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_column_is_told_from_an_expression() {
        for (text, column) in [("a", Some("a")), ("`a + b`", Some("a + b")), ("a + b", None), ("'a'", None)] {
            assert_eq!(bare(text).as_deref(), column, "{text}");
        }
    }

    // proves: Y-1
    #[test]
    fn only_one_expression_over_the_row_passes() {
        for good in ["a", "ifNull(a, 0)", "a IN (1, 2)", "a IN (toDate('2020-01-01'))", "concat(a, ') -- #')"]
        {
            assert_eq!(objection(good, &[]), None, "{good}");
        }
        for bad in [
            "",
            "a, b",
            "a) + (b",
            "(a",
            "a -- b",
            "'a",
            "a # b",
            "(SELECT 1)",
            "a IN t",
            "a IN (d.t)",
            "_part",
        ] {
            assert!(objection(bad, &[]).is_some(), "{bad}");
        }
    }
}
