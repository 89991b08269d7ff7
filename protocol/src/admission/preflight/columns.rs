//! The columns of a table or a view, as its CREATE statement shows them.

use crate::sql::parse::{Token, fingerprint, parenthesised, split_list, table_elements, tokenize};

/// How a query can read a column, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Readable {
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
    pub(super) readable: Readable,
    /// The type without LowCardinality, which changes no value, and without brackets.
    values: Vec<Token>,
}

/// The columns in a table's CREATE statement; `None` if it shows none.
pub(in crate::admission) fn columns_of(create_query: &str) -> Option<Vec<Column>> {
    let columns: Vec<Column> =
        split_list(&table_elements(create_query)?).into_iter().filter_map(column).collect();
    (!columns.is_empty()).then_some(columns)
}

/// Whether every value of `narrow` is one of `wide` too.
pub(super) fn holds(wide: &Column, narrow: &Column) -> bool {
    includes(&wide.values, &narrow.values)
}

fn includes(wide: &[Token], narrow: &[Token]) -> bool {
    fn nullable(values: &[Token]) -> (bool, &[Token]) {
        match values {
            [first, rest @ ..] if first.is_word("Nullable") => (true, rest),
            _ => (false, values),
        }
    }
    let number = |values: &[Token]| {
        let [Token::Word(name)] = values else { return None };
        let mut families = ["UInt", "Int", "Float"].into_iter();
        families.find_map(|family| Some((family, name.strip_prefix(family)?.parse::<u16>().ok()?)))
    };
    let ((takes_null, wide), (has_null, narrow)) = (nullable(wide), nullable(narrow));
    let wider = number(wide).zip(number(narrow)).is_some_and(|((family, bits), (other, fewer))| {
        bits > fewer && (family == other || (family, other) == ("Int", "UInt"))
    });
    (takes_null || !has_null) && (wide == narrow || wider || extends(wide, narrow))
}

/// The same for the other types that `publish --evolve` widens.
fn extends(wide: &[Token], narrow: &[Token]) -> bool {
    let ([Token::Word(wide_name), wide @ ..], [Token::Word(narrow_name), narrow @ ..]) = (wide, narrow)
    else {
        return false;
    };
    let number = |arguments: &[Token], at: usize| match split_list(arguments).get(at) {
        Some([Token::Number(digits)]) => digits.parse::<u32>().ok(),
        _ => None,
    };
    let whole_digits = |arguments| number(arguments, 0)?.checked_sub(number(arguments, 1)?);
    let zone = |arguments: &[Token]| arguments.iter().find(|it| matches!(it, Token::Text(_))).cloned();
    match (wide_name.as_str(), narrow_name.as_str()) {
        ("Array", "Array") => includes(wide, narrow),
        ("Date32", "Date") => true,
        ("Decimal", "Decimal") => {
            whole_digits(wide) >= whole_digits(narrow) && number(wide, 1) >= number(narrow, 1)
        }
        ("DateTime64", "DateTime" | "DateTime64") => {
            number(wide, 0) >= number(narrow, 0) && zone(wide) == zone(narrow)
        }
        ("Enum8" | "Enum16", "Enum8" | "Enum16") => {
            let members = split_list(wide);
            split_list(narrow).iter().all(|member| members.contains(member))
        }
        _ => false,
    }
}

/// The same for two types, as `system.columns` shows them.
pub(crate) fn type_holds(wide: &str, narrow: &str) -> bool {
    let of = |data_type: &str| column(&tokenize(&format!("value {data_type}"))?);
    of(wide).zip(of(narrow)).is_some_and(|(wide, narrow)| holds(&wide, &narrow))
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
    let readable = match clauses.first() {
        Some(kind) if kind.is_word("EPHEMERAL") => Readable::Never,
        Some(kind) if kind.is_word("MATERIALIZED") || kind.is_word("ALIAS") => Readable::ByName,
        _ => Readable::Always,
    };
    let stored = readable != Readable::Never && !clauses.first().is_some_and(|kind| kind.is_word("ALIAS"));
    // A dictionary computes an attribute with EXPRESSION, and does not read it.
    let stored = stored && !clauses.iter().any(|clause| clause.is_word("EXPRESSION"));
    let is_plain =
        |token: &&Token| !matches!(token, Token::Symbol('(' | ')')) && !token.is_word("LowCardinality");
    let values = data_type.iter().filter(is_plain).cloned().collect();
    Some(Column { name: name.clone(), data_type: fingerprint(data_type), stored, readable, values })
}
