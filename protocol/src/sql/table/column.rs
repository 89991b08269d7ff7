//! One column of a table, as `system.columns` or a CREATE statement shows it.

use crate::sql::data_type::Type;
use crate::sql::parse::{Token, fingerprint, render, table_elements, tokenize};
use crate::sql::walk::{parenthesised, split_list};

/// The aggregate functions whose states still finalize to the same value after they are written and read again.
const STABLE_STATES: [&str; 11] =
    ["count", "sum", "avg", "min", "max", "any", "anyLast", "argMin", "argMax", "uniq", "uniqExact"];

/// `system.columns.default_kind`. It prints as its keyword.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Hash, serde::Deserialize, strum::Display, strum::EnumString,
)]
#[serde(from = "String")]
#[strum(serialize_all = "UPPERCASE", ascii_case_insensitive)]
pub enum DefaultKind {
    #[default]
    #[strum(serialize = "")]
    None,
    Default,
    Materialized,
    Alias,
    Ephemeral,
}

/// How a query can read a column, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Readable {
    Never,
    /// `SELECT *` leaves it out.
    ByName,
    Always,
}

/// A kind that a newer server has is taken for an expression that fills a stored column.
impl From<String> for DefaultKind {
    fn from(keyword: String) -> Self {
        keyword.parse().unwrap_or(Self::Default)
    }
}

impl DefaultKind {
    pub(crate) fn readable(self) -> Readable {
        match self {
            Self::Ephemeral => Readable::Never,
            Self::Materialized | Self::Alias => Readable::ByName,
            Self::None | Self::Default => Readable::Always,
        }
    }

    pub(crate) fn is_stored(self) -> bool {
        !matches!(self, Self::Alias | Self::Ephemeral)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, serde::Deserialize)]
pub struct Column {
    pub name: String,
    /// As the server prints it, apart from spaces if it was read from a CREATE statement.
    #[serde(rename = "type")]
    pub data_type: String,
    #[serde(rename = "default_kind")]
    pub kind: DefaultKind,
    /// The column's default expression, or an empty string if it has none.
    #[serde(rename = "default_expression")]
    pub default: String,
}

impl Column {
    pub const FIELDS: &str = "name, type, default_kind, default_expression";

    /// A column whose default expression, if it has one, is not needed.
    pub fn new(name: String, data_type: String, kind: DefaultKind) -> Self {
        Self { name, data_type, kind, default: String::new() }
    }

    /// The columns in a table's CREATE statement, without their default expressions; `None` if it shows none.
    pub fn all_of(create_query: &str) -> Option<Vec<Self>> {
        Some(Self::all_in(&table_elements(create_query)?)).filter(|columns| !columns.is_empty())
    }

    /// The same for the list in that statement's parentheses.
    pub(crate) fn all_in(list: &[Token]) -> Vec<Self> {
        split_list(list).into_iter().filter_map(Self::declared).collect()
    }

    /// Whether a column's name is quoted depends on the user's profile, but one that is a keyword always is.
    fn declared(element: &[Token]) -> Option<Self> {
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
            // A dictionary computes such an attribute, and does not read it.
            _ if clauses.iter().any(|clause| clause.is_word("EXPRESSION")) => DefaultKind::Alias,
            Some(Token::Word(keyword)) => keyword.parse().unwrap_or_default(),
            _ => DefaultKind::None,
        };
        Some(Self::new(name.clone(), render(data_type), kind))
    }

    pub(crate) fn values(&self) -> Type {
        Type::parse(&self.data_type)
    }

    /// Spaces and the quotes of names do not count.
    pub fn has_type_of(&self, other: &Self) -> bool {
        let [own, other] =
            [self, other].map(|column| tokenize(&column.data_type).as_deref().map(fingerprint));
        own.is_some() && own == other
    }

    pub(crate) fn readable(&self) -> Readable {
        self.kind.readable()
    }

    /// Whether it has values in the parts.
    pub fn is_stored(&self) -> bool {
        self.kind.is_stored()
    }

    /// Whether a value of this column has the same hash after it is copied. That is not so for most aggregate states.
    pub fn has_stable_value(&self) -> bool {
        let data_type = self.values();
        !data_type.text.contains("AggregateFunction(")
            || data_type
                .arguments
                .first()
                .is_some_and(|it| STABLE_STATES.contains(&it.trim_end_matches("If")))
    }

    /// Whether an INSERT without a column list fills this column.
    pub(crate) fn is_ordinary(&self) -> bool {
        self.readable() == Readable::Always
    }

    pub fn has_default(&self) -> bool {
        self.kind != DefaultKind::None
    }

    pub fn is_alias(&self) -> bool {
        self.kind == DefaultKind::Alias
    }

    /// No query can read such a column.
    pub fn is_ephemeral(&self) -> bool {
        self.kind == DefaultKind::Ephemeral
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_is_read_and_printed_as_the_server_has_it() {
        for (keyword, is_stored) in
            [("", true), ("DEFAULT", true), ("MATERIALIZED", true), ("ALIAS", false), ("EPHEMERAL", false)]
        {
            let column: Column =
                serde_json::from_value(serde_json::json!(["a", "UInt8", keyword, ""])).expect("a column");
            assert_eq!((column.kind.to_string().as_str(), column.is_stored()), (keyword, is_stored));
        }
    }
}
