//! N-5: whether a view over the target finds all its columns in the candidate.

use super::MemberFacts;
use crate::sql::parse::{Token, fingerprint, parenthesised, split_list, table_elements};
use crate::types::identity::Names;

/// How a query can read a column, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Readable {
    /// EPHEMERAL.
    Never,
    /// MATERIALIZED and ALIAS, which `SELECT *` leaves out.
    ByName,
    Always,
}

pub(in crate::admission) struct Column {
    pub(in crate::admission) name: String,
    pub(in crate::admission) data_type: String,
    /// Neither ALIAS nor EPHEMERAL.
    pub(in crate::admission) stored: bool,
    readable: Readable,
}

impl Column {
    pub(super) fn is_readable(&self) -> bool {
        self.readable != Readable::Never
    }
}

/// The columns in a table's CREATE statement; `None` if it shows none.
pub(in crate::admission) fn columns_of(create_query: &str) -> Option<Vec<Column>> {
    let columns: Vec<Column> =
        split_list(&table_elements(create_query)?).into_iter().filter_map(column).collect();
    (!columns.is_empty()).then_some(columns)
}

/// The target's columns that the candidate lacks, gives another type, or hides; `None` when there are no two tables to compare.
pub(super) fn lost(names: &Names, facts: &MemberFacts) -> Option<Vec<String>> {
    let of = |table: &String| -> Option<Vec<Column>> {
        let found =
            facts.definitions.iter().find(|d| d.name.database == names.database && d.name.table == *table)?;
        columns_of(&found.create_query)
    };
    let (target, candidate) = (of(&names.target)?, of(&names.candidate)?);
    let kept = |old: &Column| {
        let same = |new: &Column| {
            new.name == old.name && new.data_type == old.data_type && new.readable >= old.readable
        };
        old.readable == Readable::Never || candidate.iter().any(same)
    };
    Some(target.into_iter().filter(|old| !kept(old)).map(|old| old.name).collect())
}

/// Whether a column's name is quoted depends on the user's profile, but one that is a keyword always is.
fn column(element: &[Token]) -> Option<Column> {
    let (name, rest) = match element {
        [Token::Word(word), ..] if ["INDEX", "PROJECTION", "CONSTRAINT"].contains(&word.as_str()) => {
            return None;
        }
        [Token::Word(name) | Token::Quoted(name), rest @ ..] => (name, rest),
        _ => return None,
    };
    let arguments = parenthesised(rest.get(1..)?).map_or(0, |inside| inside.len() + 2);
    let (data_type, clauses) = rest.split_at_checked(1 + arguments)?;
    let readable = match clauses.first() {
        Some(kind) if kind.is_word("EPHEMERAL") => Readable::Never,
        Some(kind) if kind.is_word("MATERIALIZED") || kind.is_word("ALIAS") => Readable::ByName,
        _ => Readable::Always,
    };
    let stored = readable != Readable::Never && !clauses.first().is_some_and(|kind| kind.is_word("ALIAS"));
    Some(Column { name: name.clone(), data_type: fingerprint(data_type), stored, readable })
}
