//! The parts of a table's definition by name, to say in which of them two tables differ.

use super::lexer::{Token, from_first_bracket, lex, split_arguments};
use super::parentheses::without_redundant;
use super::parse::fingerprint;
use super::shape::{column_clauses, column_name};

/// A column, one clause of a column, an index, a projection, a constraint or the sampling key.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Element {
    /// As a message calls it, such as `the default of column day` or `index by_day`.
    name: String,
    fingerprint: String,
}

impl Element {
    /// In the order of the definition, without comments.
    pub(crate) fn all_in(create_query: &str, sampling_key: &str) -> Vec<Self> {
        let listed = from_first_bracket(create_query).and_then(split_arguments).map(|(listed, _)| listed);
        let mut all = Vec::new();
        for text in listed.unwrap_or_default() {
            if let Some(column) = column_name(&text) {
                all.extend(
                    column_clauses(&text).into_iter().filter_map(|clause| Self::of_column(&column, clause)),
                );
            } else if let [Token::Word(kind), Token::Word(name) | Token::Quoted(name), ..] = &lex(&text)[..] {
                all.push(Self::new(format!("{} {name}", kind.to_lowercase()), &text));
            }
        }
        all.extend(
            (!sampling_key.is_empty()).then(|| Self::new("the sampling key".to_owned(), sampling_key)),
        );
        all
    }

    fn of_column(column: &str, clause: &str) -> Option<Self> {
        let part = match clause.split([' ', '(']).next()? {
            "COMMENT" => return None,
            "DEFAULT" | "MATERIALIZED" | "ALIAS" | "EPHEMERAL" => "the default of ",
            "CODEC" => "the codec of ",
            "TTL" => "the TTL of ",
            "STATISTICS" => "the statistics of ",
            "SETTINGS" => "the settings of ",
            _ => "",
        };
        Some(Self::new(format!("{part}column {column}"), clause))
    }

    fn new(name: String, sql: &str) -> Self {
        Self { name, fingerprint: fingerprint(&without_redundant(&lex(sql))) }
    }

    /// What is said of the table with the elements `new`. It quotes no expression, because a default may hold a secret.
    pub(crate) fn first_difference(old: &[Self], new: &[Self]) -> Option<String> {
        let other = old.iter().chain(new).find_map(|Self { name, .. }| {
            let written =
                |all: &[Self]| Some(all.iter().find(|element| element.name == *name)?.fingerprint.clone());
            match (written(old), written(new)) {
                (Some(_), None) => Some(format!("it lacks {name}")),
                (None, _) => Some(format!("only it has {name}")),
                (Some(old), Some(new)) if old == new => None,
                (Some(old), Some(new)) if old.eq_ignore_ascii_case(&new) => {
                    Some(format!("it differs in the letter case of {name}"))
                }
                _ => Some(format!("it differs in {name}")),
            }
        });
        let moved = old.iter().zip(new).find(|(old, new)| old.name != new.name);
        other.or(moved.map(|(old, new)| format!("it has {} before {}", new.name, old.name)))
    }
}
