//! Finds the columns whose sums can overflow in a merge, because their type has 32 bits or fewer.

use super::side::Side;
use crate::sql::data_type::Type;
use crate::sql::table::column::Column;

pub(crate) const NARROW_INTEGERS: [&str; 6] = ["UInt8", "UInt16", "UInt32", "Int8", "Int16", "Int32"];

/// A column that merges add up in 32 bits or fewer. A merge wraps a larger sum without an error, although `SELECT sum()` over the
/// unmerged rows would be right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NarrowSum {
    pub(crate) column: String,
    /// This is `sum` or `sumMap`. With the suffix `WithOverflow`, the function wraps as a merge does.
    pub function: &'static str,
    pub argument: String,
}

impl NarrowSum {
    /// Finds all such columns of the table. `value` gives the SQL with which the sum reads a column.
    pub(crate) fn all(table: &Side, value: impl Fn(&Column) -> String) -> Vec<Self> {
        let is_narrow = |Type { name, arguments, .. }: &Type| {
            // A Decimal has 32 bits if its precision has one digit.
            NARROW_INTEGERS.contains(&name.as_str()) || (name == "Decimal" && arguments[0].len() == 1)
        };
        let of = |column: &Column| {
            let data_type = Type::parse(&column.data_type);
            let (function, argument) = match table.merge_of(column)?.as_str() {
                "sum" if is_narrow(&data_type) => ("sum", value(column)),
                "summap" if data_type.name == "Array" && is_narrow(&Type::parse(&data_type.item())) => {
                    ("sumMap", format!("({}, {})", value(key_of_map(table, column)?), value(column)))
                }
                _ => return None,
            };
            Some(Self { column: column.name.clone(), function, argument })
        };
        table.columns.iter().filter_map(of).collect()
    }
}

/// For a value column of a Nested map, gives the map's first column, which is its key. Gives `None` for a key column: the first one, or
/// one whose name ends in `ID`, `Key` or `Type`.
fn key_of_map<'a>(table: &'a Side, column: &Column) -> Option<&'a Column> {
    let first = table.columns.iter().find(|it| it.name.split('.').next() == column.name.split('.').next())?;
    (first != column && !["ID", "Key", "Type"].iter().any(|it| column.name.ends_with(it))).then_some(first)
}
