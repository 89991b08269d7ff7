//! Several reads of one server in one statement. Each keeps the rows that it has on its own.

use super::preflight::{IS_OWN_GRANT, grants_on_any_version};
use super::{
    Inner, SERVER, Sql, catalogs, configured_dictionaries, definitions_with_tables, joined, row_policies,
};
use publication_protocol::preflight::PreflightAsk;

/// What is read of a member besides its tables.
#[derive(Default)]
pub(in crate::clickhouse) struct Besides {
    /// [`super::count`]
    pub(in crate::clickhouse) count: Option<Inner>,
    /// Whether to read if the user sees every table.
    pub(in crate::clickhouse) sight: bool,
    /// [`super::slot`]
    pub(in crate::clickhouse) slot: Option<Sql>,
}

/// The tables and the count are read first, the user's sight and the record afterwards: a server computes scalar subqueries
/// before it starts the query that contains them. F and D-1 rest on that order.
pub(in crate::clickhouse) fn member(look: &Inner, besides: Besides) -> Sql {
    const SLOT: &str = "UInt8, String, String, String, String, UInt64, String, String, Int64";
    let rows = |read: &str, name: &str| format!("(SELECT groupArray(tuple(*)) AS {name} FROM ({read}))");
    let none = |columns: &str| format!("CAST([] AS Array(Tuple(String, {columns})))");
    let counts = besides.count.map_or_else(|| none("UInt64"), |count| rows(&count.0, "counted"));
    let mut columns = vec![format!("{} AS looks", rows(&look.0, "looked")), format!("{counts} AS counts")];
    let mut from = Vec::new();
    let sight = besides.sight.then(sight);
    for (name, read, kinds) in [("sight", sight, "UInt8"), ("slot", besides.slot.map(|slot| slot.0), SLOT)] {
        match read {
            Some(read) => {
                columns.push(name.to_owned());
                from.push(format!("{} AS of_{name}", rows(&read, name)));
            }
            None => columns.push(format!("{} AS {name}", none(kinds))),
        }
    }
    let from = if from.is_empty() { String::new() } else { format!(" FROM {}", from.join(" CROSS JOIN ")) };
    Sql(format!("SELECT {SERVER}, {}{from}", columns.join(", ")))
}

/// K19: whether `system.tables` hides nothing from the user. It has SHOW TABLES on everything, no part of that is revoked, and
/// no row policy filters the catalog.
fn sight() -> String {
    format!(
        "SELECT {SERVER}, toUInt8(max(hides) = 0 AND count() > 0) AS whole FROM (\
         SELECT is_partial_revoke AS hides FROM system.grants WHERE access_type IN ('SHOW TABLES', 'SHOW', 'ALL') \
         AND (database IS NULL OR is_partial_revoke) AND ({IS_OWN_GRANT}) \
         UNION ALL SELECT 1 AS hides FROM system.row_policies WHERE database = 'system' AND table IN ('tables', ''))"
    )
}

/// Every read of the preflight checks.
pub(in crate::clickhouse) fn whole_preflight(ask: &PreflightAsk) -> Inner {
    let names = [ask.target.as_str(), ask.candidate.as_str()];
    joined([
        ("definitions", definitions_with_tables(ask)),
        ("configured", configured_dictionaries()),
        ("policies", row_policies(&ask.database, &names)),
        ("granted", grants_on_any_version(&ask.database, &names)),
        ("catalogs", catalogs(ask)),
    ])
}
