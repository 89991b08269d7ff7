//! One column of a table, as `system.columns` shows it.

use crate::sql::data_type::Type;

/// The aggregate functions whose states still finalize to the same value after they are written and read again.
const STABLE_STATES: [&str; 11] =
    ["count", "sum", "avg", "min", "max", "any", "anyLast", "argMin", "argMax", "uniq", "uniqExact"];

#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Column {
    pub name: String,
    pub data_type: String,
    /// `system.columns.default_kind`.
    pub kind: String,
    /// The column's default expression, or an empty string if it has none.
    pub default: String,
}

impl Column {
    pub fn is_stored(&self) -> bool {
        !self.is_alias() && !self.is_ephemeral()
    }

    /// Whether a value of this column has the same hash after it is copied. That is not so for most aggregate states.
    pub fn has_stable_value(&self) -> bool {
        let data_type = Type::parse(&self.data_type);
        !data_type.text.contains("AggregateFunction(")
            || data_type
                .arguments
                .first()
                .is_some_and(|it| STABLE_STATES.contains(&it.trim_end_matches("If")))
    }

    /// Whether an INSERT without a column list fills this column.
    pub(crate) fn is_ordinary(&self) -> bool {
        self.is_stored() && self.kind != "MATERIALIZED"
    }

    pub(crate) fn is_alias(&self) -> bool {
        self.kind == "ALIAS"
    }

    pub(crate) fn is_ephemeral(&self) -> bool {
        self.kind == "EPHEMERAL"
    }
}
