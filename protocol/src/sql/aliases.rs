//! The prefix of every alias and lambda parameter in a query over a user's table. ClickHouse resolves a name to an alias before a
//! column, so a column with such a name would go unread.

/// How those names begin.
const PREFIX: &str = "__our_";

/// Says why a table with these columns cannot be read, if that is so.
pub fn objection<'a>(mut columns: impl Iterator<Item = &'a str>) -> Option<String> {
    let name = columns.find(|it| it.starts_with(PREFIX))?;
    Some(format!("column {name} begins with {PREFIX}, which our queries keep for their aliases; rename it"))
}
