//! The columns of a table or a view, as its CREATE statement shows them.

use crate::observation::rebuild::Both;
use crate::sql::data_type::Type;
use crate::sql::parse::{Token, fingerprint, render, table_elements};
use crate::sql::table::column::{DefaultKind, Readable};
use crate::sql::walk::{parenthesised, split_list};

pub(in crate::admission) struct Column {
    pub(in crate::admission) name: String,
    pub(in crate::admission) data_type: String,
    /// Neither ALIAS nor EPHEMERAL.
    pub(in crate::admission) stored: bool,
    pub(super) readable: Readable,
    values: Type,
}

/// The columns in a table's CREATE statement; `None` if it shows none.
pub(in crate::admission) fn columns_of(create_query: &str) -> Option<Vec<Column>> {
    let columns: Vec<Column> =
        split_list(&table_elements(create_query)?).into_iter().filter_map(column).collect();
    (!columns.is_empty()).then_some(columns)
}

/// The time zone of a column of times, which is empty for the server's.
pub(super) fn zone_of(Column { values, .. }: &Column) -> Option<String> {
    let named = values.arguments.iter().find(|argument| argument.contains('\''));
    values.name.starts_with("DateTime").then(|| named.cloned().unwrap_or_default())
}

/// Whether every value of `narrow` is one of `wide` too.
pub(super) fn holds(wide: &Column, narrow: &Column) -> bool {
    wide.values.holds(&narrow.values)
}

/// Whether a plain column has only become a SimpleAggregateFunction of its type, which takes the same inserts.
pub(super) fn gains_aggregate(old: &Column, new: &Column) -> bool {
    let (old, new) = (&old.values, &new.values);
    old.aggregate.is_none() && new.aggregate.is_some() && old.text == new.text && old.nullable == new.nullable
}

/// Gives the columns that change from text to UUID, and that a Distributed table has as String, from the three CREATE statements (Y-9).
pub(crate) fn uuids_as_text(distributed: &str, tables: Both<&str>) -> Vec<String> {
    let of_types = |create: &str, types: &[&str]| -> Vec<String> {
        let is_listed =
            |it: &Column| types.iter().map(|text| Type::parse(text)).any(|listed| listed.holds(&it.values));
        columns_of(create).into_iter().flatten().filter(is_listed).map(|it| it.name).collect()
    };
    let texts = of_types(tables.old, &["String", "FixedString(32)", "FixedString(36)"]);
    let uuids = of_types(tables.new, &["UUID"]);
    let mut declared = of_types(distributed, &["String"]);
    declared.retain(|name| texts.contains(name) && uuids.contains(name));
    declared
}

/// Whether a column's name is quoted depends on the user's profile, but one that is a keyword always is.
pub(super) fn column(element: &[Token]) -> Option<Column> {
    let (name, rest) = match element {
        [Token::Word(word), ..] if ["INDEX", "PROJECTION", "CONSTRAINT"].contains(&word.as_str()) => {
            return None;
        }
        [Token::Word(name) | Token::Quoted(name), rest @ ..] => (name, rest),
        _ => return None,
    };
    let arguments = parenthesised(rest.get(1..)?).map_or(0, |inside| inside.len() + 2);
    let (data_type, clauses) = rest.split_at_checked(1 + arguments)?;
    let kind: DefaultKind = match clauses.first() {
        Some(Token::Word(keyword)) => keyword.parse().unwrap_or_default(),
        _ => DefaultKind::None,
    };
    // A dictionary computes an attribute with EXPRESSION, and does not read it.
    let stored = kind.is_stored() && !clauses.iter().any(|clause| clause.is_word("EXPRESSION"));
    let values = Type::parse(&render(data_type));
    Some(Column {
        name: name.clone(),
        data_type: fingerprint(data_type),
        stored,
        readable: kind.readable(),
        values,
    })
}
